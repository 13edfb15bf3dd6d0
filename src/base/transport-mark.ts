/**
 * A shared flag that the watchdog thread reads while the event loop is blocked. It is 1 while the transport has
 * control, and 0 otherwise. The start of a handler clears it, because handlers are called from within the transport.
 */
export const transportMark = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
