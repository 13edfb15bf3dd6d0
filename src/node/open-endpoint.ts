import { FlotillaError, formatAddress, loopBudget, messageOf } from '../base/index.js';
import { loadWithRealTimers, openFilesMax } from '../system/index.js';
import { FallbackEndpoint, probeTcp } from '../transport/fallback/index.js';
import { EndpointCounters, isQuicByte } from '../transport/index.js';
import {
  ChainTooLarge,
  createQuicEndpoint,
  DatagramSocket,
  ForeignDatagrams,
  type QuicEndpoint,
  type QuicEndpointOptions,
} from '../transport/quic/index.js';

export interface OpenEndpointOptions extends QuicEndpointOptions {
  readonly transport: QuicEndpointOptions['transport'] & { readonly protocol: 'auto' | 'quic' | 'tcp' };
  /** Whether it accepts connections. Otherwise it opens no TCP port, and loads the TCP code only when it needs it. */
  readonly accepts: boolean;
  /** TCP ports that the process will use for other servers. */
  readonly reservedTcpPorts?: readonly number[] | undefined;
}

export interface OpenedEndpoint {
  readonly endpoint: FallbackEndpoint;
  /** Its QUIC part, if it has one. */
  readonly quic: QuicEndpoint | undefined;
}

/**
 * Opens the sockets that `transport.protocol` selects and this machine supports, and warns about the missing ones.
 *
 * @throws FlotillaError as `createQuicEndpoint`; `NATIVE_UNAVAILABLE` only if the options require QUIC or name an
 *   engine
 */
export async function openEndpoint(options: OpenEndpointOptions): Promise<OpenedEndpoint> {
  // The system chooses a port that is free for UDP, and it may be taken for TCP.
  for (let retriesLeft = options.listen.port === 0 ? PORT_RETRIES : 0; ; retriesLeft -= 1) {
    const opened = await openOnce(options, retriesLeft > 0);
    if (opened !== undefined) return opened;
  }
}

/** @returns `undefined` if the TCP port is taken and `mayRetry` is set */
async function openOnce(options: OpenEndpointOptions, mayRetry: boolean): Promise<OpenedEndpoint | undefined> {
  const { clock, logger, transport, accepts } = options;
  const common = { clock, logger, probe: probeTcp };
  const quic = await openQuic(options);
  const udp = typeof quic === 'string' ? await openPlainSocket(options) : quic;
  const tcpWith = (isListening: boolean) => openTcp({ ...options, listen: udp.address, accepts: isListening });
  try {
    if (typeof quic !== 'string') {
      if (transport.protocol === 'quic') return { quic, endpoint: new FallbackEndpoint({ quic, ...common }) };
      const tcp = accepts ? await tcpWith(true) : () => tcpWith(false);
      return { quic, endpoint: new FallbackEndpoint({ quic, tcp, ...common }) };
    }
    const endpoint = new FallbackEndpoint({ whyNoQuic: quic, udp, tcp: await tcpWith(accepts), ...common });
    if (transport.protocol === 'auto') logger.warn({}, `calls use TLS over TCP, because ${quic}`);
    return { quic: undefined, endpoint };
  } catch (error) {
    const isPortProblem = hasCode(error, 'ADDRESS_IN_USE') || hasCode(error, 'ADDRESS_UNREACHABLE');
    if (isPortProblem && !mayRetry && typeof quic !== 'string') {
      const whyNoTcp = messageOf(error);
      logger.warn({ error: whyNoTcp }, NO_TCP_PORT);
      return { quic, endpoint: new FallbackEndpoint({ quic, tcp: () => tcpWith(false), whyNoTcp, ...common }) };
    }
    if (!isPortProblem && typeof quic !== 'string') {
      // OpenSSL may reject what the QUIC engine accepts, for example under the TLS settings of this process.
      const whyNoTcp = messageOf(error);
      logger.warn({ error: whyNoTcp }, 'this node cannot use TLS over TCP, so it has only QUIC');
      return { quic, endpoint: new FallbackEndpoint({ quic, whyNoTcp, ...common }) };
    }
    await udp.close();
    if (isPortProblem && mayRetry) return undefined;
    throw error;
  }
}

/** @returns the endpoint, or why there is none */
async function openQuic(options: OpenEndpointOptions): Promise<QuicEndpoint | string> {
  const { protocol, engine = 'auto' } = options.transport;
  if (protocol === 'tcp') return 'transport.protocol is "tcp"';
  try {
    return await createQuicEndpoint(options);
  } catch (error) {
    const hasNoEngine = engine === 'auto' && hasCode(error, 'NATIVE_UNAVAILABLE');
    if (protocol === 'auto' && (hasNoEngine || error instanceof ChainTooLarge)) return messageOf(error);
    throw error;
  }
}

async function openTcp(options: OpenEndpointOptions) {
  const { listen, accepts, reservedTcpPorts = [] } = options;
  if (accepts && reservedTcpPorts.includes(listen.port)) {
    const problem = `the TCP port of ${formatAddress(listen)} is also used by http or etcd; choose another port`;
    throw new FlotillaError('ADDRESS_IN_USE', problem);
  }
  loadWithRealTimers('node:http2');
  const { createTcpEndpoint } = await import('../transport/tcp/index.js');
  return await createTcpEndpoint({ ...options, openFilesMax: openFilesMax() });
}

/** A UDP socket without QUIC. Gossip and busy notices use it just as they use the QUIC socket. */
async function openPlainSocket({ listen, clock, logger }: OpenEndpointOptions) {
  const socket = await DatagramSocket.bind(listen, { socketBufferBytes: 0, segmentation: false });
  const counters = new EndpointCounters();
  const foreign = new ForeignDatagrams(socket, counters, logger, clock);
  socket.onDatagram(
    loopBudget(clock, 'data'),
    (datagram, host, port) => {
      counters.datagramsReceived += 1;
      counters.bytesReceived += datagram.length;
      if (datagram.length === 0 || isQuicByte(datagram[0] as number)) counters.droppedUnknownConnection += 1;
      else foreign.receive(datagram, { host, port, socket });
      return true;
    },
    (error) => logger.warn({ error: error.message }, 'UDP socket error'),
  );
  return {
    address: socket.address,
    counters,
    datagrams: foreign.open.bind(foreign),
    close: (): Promise<void> => {
      foreign.close();
      return socket.close();
    },
  };
}

function hasCode(error: unknown, code: FlotillaError['code']): boolean {
  return error instanceof FlotillaError && error.code === code;
}

const PORT_RETRIES = 16;
const NO_TCP_PORT =
  'this node cannot listen on TCP, so only peers with QUIC reach it: free that port, or set transport.protocol to "quic"';
