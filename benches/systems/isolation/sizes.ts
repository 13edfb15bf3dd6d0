/** The message size of uploads and downloads. */
export const MESSAGE_BYTES = 256 * 1024;

/** The pause between two calls in the cases with directors: long enough that the calls themselves leave the CPUs idle. */
export const DIRECTOR_PAUSE_MS = 10;
