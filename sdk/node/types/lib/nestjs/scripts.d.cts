export declare var scripts: {
    name: string;
    lua: string;
}[];
declare const bodies: {
    add: string;
    count: string;
    drain: string;
    finish: string;
    list: string;
    log: string;
    pause: string;
    read: string;
    remove: string;
    reschedule: string;
    retry: string;
    start: string;
    update: string;
};
export type ScriptName = keyof typeof bodies;
