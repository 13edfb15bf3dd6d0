/**
 * Why a node refuses a connection at one of its limits. It has read no call from that connection. Callers recognise the
 * text, so its form is part of the wire protocol.
 */
export function connectionLimitMessage(limit: string, value: number, node: string): string {
  return `the limit ${limit} (${value}) of ${node} is reached`;
}

/** Whether the cause of a failed connection contains a {@link connectionLimitMessage}. */
export function showsConnectionLimit(cause: string): boolean {
  return /the limit [^()]+ \(\d+\) of \S+ is reached/.test(cause);
}
