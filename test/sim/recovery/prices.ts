export type Protocol = 'quic' | 'tcp';

/** The CPU time of a protocol's work. */
export interface Prices {
  /** Sending or receiving a packet, with the RPC messages in it. */
  readonly packetMs: number;
  /** The surcharge for the first packet after {@link COLD_AFTER_MS}. */
  readonly coldMs: number;
  /** The client's first flight. */
  readonly dialMs: number;
  /** The server's answer to it. */
  readonly answerMs: number;
  /** The remainder of the handshake. */
  readonly full: Sides;
  readonly resumed: Sides;
}

export interface Sides {
  readonly clientMs: number;
  readonly serverMs: number;
}

/** The output of `measure-prices.ts` on a busy 2.0 GHz Xeon with 2 cores, Node.js 20.20 and `@matrixai/quic`. */
export const MEASURED = {
  quic: {
    wakeUp: { clientMs: 0.43, serverMs: 0.21 },
    call: { clientMs: 2.97, serverMs: 2.75 },
    frequentCall: { clientMs: 1.49, serverMs: 1.19 },
    full: { clientMs: 7.26, serverMs: 6.26 },
    resumed: { clientMs: 6.01, serverMs: 5.47 },
    abandoned: { clientMs: 2.78, serverMs: 2.68 },
  },
  tcp: {
    wakeUp: { clientMs: 0.52, serverMs: 0.25 },
    call: { clientMs: 4.31, serverMs: 3.85 },
    frequentCall: { clientMs: 1.28, serverMs: 1.14 },
    full: { clientMs: 18.07, serverMs: 15.86 },
    resumed: { clientMs: 14.92, serverMs: 12.43 },
    abandoned: { clientMs: 5.57, serverMs: 6.04 },
    probe: { clientMs: 1.71, serverMs: 1.5 },
  },
};

/** Waking an idle process, measured as a frequent wake-up. */
export const WAKE_UP_MS = 0.17;
/** The gap between the rare operations of the measurement. */
export const COLD_AFTER_MS = 200;

export const PRICES: Readonly<Record<Protocol, Prices>> = { quic: pricesOf('quic'), tcp: pricesOf('tcp') };

/** The fallback's TCP probe, without the wake-ups. */
export const PROBE_PRICES: Sides = {
  clientMs: MEASURED.tcp.probe.clientMs - MEASURED.tcp.wakeUp.clientMs - WAKE_UP_MS,
  serverMs: MEASURED.tcp.probe.serverMs - MEASURED.tcp.wakeUp.serverMs - WAKE_UP_MS,
};

/** Divides the measured operations into the steps of the simulation, so that nothing is charged twice. */
function pricesOf(protocol: Protocol): Prices {
  const { wakeUp, call, frequentCall, full, resumed, abandoned } = MEASURED[protocol];
  const meanMs = ({ clientMs, serverMs }: Sides): number => (clientMs + serverMs) / 2;
  // In a simulated call, each side wakes twice and handles a request, a reply and an acknowledgement.
  const packetMs = (meanMs(frequentCall) - 2 * WAKE_UP_MS) / 3;
  // The server does nothing while the client wakes up, so its time is the background of a rare operation.
  const coldMs = meanMs(call) - wakeUp.serverMs - meanMs(frequentCall);
  // Each side also pays for sending a flight, and for the packet that closes the connection.
  const packetsMs = 2 * packetMs + coldMs + WAKE_UP_MS;
  const remainderOf = ({ clientMs, serverMs }: Sides): Sides => ({
    clientMs: clientMs - abandoned.clientMs - packetsMs,
    serverMs: serverMs - abandoned.serverMs - packetsMs,
  });
  return {
    packetMs,
    coldMs,
    dialMs: abandoned.clientMs - wakeUp.clientMs,
    answerMs: abandoned.serverMs - wakeUp.serverMs,
    full: remainderOf(full),
    resumed: remainderOf(resumed),
  };
}
