// The application's connection option, as a client for the application and as a transport for the host.
"use strict";

/** @typedef {Record<string, any>} ConnectionOptions the options of ioredis, optionally with a url, or a client of ioredis */

const tlsFiles = ["ca", "cert", "key"];

/** @param {ConnectionOptions} connection */
function isClient(connection) {
  return typeof connection.defineCommand === "function";
}

/**
 * Returns a client, which connects at its first command unless it is the application's own.
 * @param {ConnectionOptions} connection
 * @param {object} [overrides] of the options
 * @returns {any}
 */
function openClient(connection, overrides) {
  const client = isClient(connection) ? connection : newClient({ ...connection, lazyConnect: true, ...overrides });
  if (client.options.keyPrefix || client.options.redisOptions?.keyPrefix) {
    throw new TypeError("the connection's keyPrefix would send jobs to keys that no host reads: use the option prefix of BullModule.forRoot");
  }
  return client;
}

/** @param {ConnectionOptions} connection */
function newClient({ url, ...options }) {
  const Redis = loadRedis();
  // The first command opens the connection, so it has to wait even if later ones must fail at once.
  const first = { ...options, enableOfflineQueue: true };
  const client = url ? new Redis(url, first) : new Redis(first);
  client.once("ready", () => {
    client.options.enableOfflineQueue = options.enableOfflineQueue ?? true;
  });
  return client;
}

/** Loads ioredis late, because an application without queues does not need it. */
function loadRedis() {
  try {
    return require("ioredis").default;
  } catch (cause) {
    throw new Error("the queues of goconsumer/nestjs need ioredis: run npm install ioredis", { cause });
  }
}

/**
 * Returns the entry of the host's transports for the server of a client.
 * @param {any} client
 * @returns {{url: string, tls?: object}}
 */
function transportOf(client) {
  const options = client.isCluster ? (client.options.redisOptions ?? {}) : client.options;
  if (options.natMap || client.options.natMap) throw new TypeError("the host does not support the connection's natMap: use addresses that it can reach");
  if (options.sentinels && Boolean(options.sentinelTLS) !== Boolean(options.tls)) {
    throw new TypeError("the host uses TLS for both sentinels and servers, or for neither: set both tls and sentinelTLS");
  }
  return { url: urlOf(client, options), tls: tlsOf(options.tls) };
}

/**
 * @param {any} client
 * @param {ConnectionOptions} options
 */
function urlOf(client, options) {
  const scheme = options.tls ? "rediss" : "redis";
  const hasLogin = options.username || options.password;
  const login = hasLogin ? `${encodeURIComponent(options.username ?? "")}:${encodeURIComponent(options.password ?? "")}@` : "";
  const database = options.db || 0;
  if (client.isCluster) return `${scheme}+cluster://${login}${client.startupNodes.map(addressOf).join()}`;
  if (options.path) return `unix://${login}${encodeURI(options.path)}?db=${database}`;
  if (!options.sentinels) return `${scheme}://${login}${addressOf(options)}/${database}`;

  const query = new URLSearchParams({ master: options.name });
  if (options.sentinelUsername) query.set("sentinel_username", options.sentinelUsername);
  if (options.sentinelPassword) query.set("sentinel_password", options.sentinelPassword);
  return `${scheme}+sentinel://${login}${options.sentinels.map(addressOf).join()}/${database}?${query}`;
}

/** @param {number | string | {host?: string, port?: number}} node in one of the forms that ioredis takes */
function addressOf(node) {
  if (typeof node === "number") return `127.0.0.1:${node}`;
  if (typeof node === "string") return new URL(node.includes("://") ? node : `redis://${node}`).host;
  const host = node.host ?? "127.0.0.1";
  const bracketed = host.includes(":") ? `[${host}]` : host;
  return node.port ? `${bracketed}:${node.port}` : bracketed;
}

/** @param {true | Record<string, any> | undefined} tls */
function tlsOf(tls) {
  if (!tls || tls === true) return undefined;
  /** @type {Record<string, unknown>} */
  const section = {};
  for (const [name, value] of Object.entries(tls)) {
    if (value === undefined) continue;
    if (tlsFiles.includes(name)) section[name] = [value].flat().join("\n");
    else if (name === "servername") section.server_name = value;
    else if (name === "rejectUnauthorized") section.insecure = !value;
    else throw new TypeError(`the host does not support the connection's tls.${name}: use ca, cert, key, servername and rejectUnauthorized`);
  }
  return Object.keys(section).length > 0 ? section : undefined;
}

exports.isClient = isClient;
exports.openClient = openClient;
exports.transportOf = transportOf;
