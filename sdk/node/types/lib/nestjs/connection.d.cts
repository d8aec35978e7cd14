export { isClient };
export { openClient };
export { transportOf };
export type ConnectionOptions = Record<string, any>;
/** @param {ConnectionOptions} connection */
declare function isClient(connection: ConnectionOptions): boolean;
/**
 * Returns a client, which connects at its first command unless it is the application's own.
 * @param {ConnectionOptions} connection
 * @param {object} [overrides] of the options
 * @returns {any}
 */
declare function openClient(connection: ConnectionOptions, overrides?: object): any;
/**
 * Returns the entry of the host's transports for the server of a client.
 * @param {any} client
 * @returns {{url: string, tls?: object}}
 */
declare function transportOf(client: any): {
    url: string;
    tls?: object;
};
