/**
 * A shared flag that the watchdog thread reads while the event loop is blocked. It is 1 while the transport has
 * control, and 0 otherwise. The start of a handler clears it, because handlers are called from within the transport.
 */
export const transportMark = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));

/** Marks that the transport has control. Returns the previous mark, for {@link leaveTransport}. */
export function enterTransport(): number {
  const previous = transportMark[0] as number;
  transportMark[0] = 1;
  return previous;
}

/** Clears the mark. Code that both the transport and handlers call passes the previous mark, to restore it. */
export function leaveTransport(previous = 0): void {
  transportMark[0] = previous;
}
