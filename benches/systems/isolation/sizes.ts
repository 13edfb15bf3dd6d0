/** The length of the messages of uploads and downloads. */
export const MESSAGE_BYTES = 256 * 1024;

/** The pause between two calls in the cases with directors: long enough that the calls themselves leave the processors free. */
export const DIRECTOR_PAUSE_MS = 10;
