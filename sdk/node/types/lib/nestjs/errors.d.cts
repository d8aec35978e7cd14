export { DelayedError };
export { UnrecoverableError };
/** Fails the job without further attempts. */
declare class UnrecoverableError extends Error {
    name: string;
}
/** Ends a run that has called moveToDelayed. This uses no attempt. */
declare class DelayedError extends Error {
    name: string;
}
