import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { connect } from 'node:net';
import { setImmediate as nextIteration, setTimeout as sleep } from 'node:timers/promises';
import { isLoopback, parseAddress } from '../base/index.js';
import { systemCode } from './failure.js';

/** `open`: a process has the port. `closed`: none has. `unknown`: the machine gives no evidence of either. */
export type PortState = 'open' | 'closed' | 'unknown';

/**
 * Finds out whether a process listens at any of the addresses. The kernel answers, so this also works while that process
 * is paused. Takes up to a second, and never rejects.
 */
export async function checkPorts(addresses: readonly string[]): Promise<PortState> {
  return strongestOf(await Promise.all(addresses.map(checkAddress)));
}

async function checkAddress(address: string): Promise<PortState> {
  const { host, port } = parseAddress(address);
  const resolving = lookup(host, { all: true }).catch((error) => (systemCode(error) === 'ENOTFOUND' ? [] : undefined));
  const hosts = await orLate(resolving, undefined);
  if (hosts === undefined) return 'unknown';
  const checks = hosts.flatMap(({ address: ip, family }) => [checkTcp(ip, port), checkUdp(ip, port, family)]);
  return strongestOf(await Promise.all(checks));
}

async function checkTcp(host: string, port: number): Promise<PortState> {
  const socket = connect({ host, port }).resume();
  // A tunnel or a container's port mapping accepts the connection, and ends it if nothing listens behind it.
  const ended = new Promise<PortState>((resolve) => {
    socket.once('end', () => resolve('closed'));
    socket.on('error', (error) => resolve(stateAfter(error)));
  });
  const state = (await orLate(ended, undefined)) ?? (socket.connecting ? 'unknown' : 'open');
  socket.destroy();
  return state;
}

/** A connected UDP socket reports the ICMP error that a closed port causes. A node ignores the datagram. */
async function checkUdp(host: string, port: number, family: number): Promise<PortState> {
  // Node.js does not report that error on Windows, so TCP decides there.
  if (process.platform === 'win32') return 'closed';
  const socket = createSocket(family === 6 ? 'udp6' : 'udp4');
  const failed = new Promise<PortState>((resolve) => socket.on('error', (error) => resolve(stateAfter(error))));
  const sent = new Promise<void>((resolve) => socket.once('connect', () => socket.send(QUIC_BYTE, () => resolve())));
  socket.connect(port, host);
  await Promise.race([sent, failed]);
  // Between machines, a firewall may have dropped the datagram or the error.
  const state = await orLate(failed, isLoopback(host) ? 'open' : 'unknown');
  socket.close();
  return state;
}

function stateAfter(error: Error): PortState {
  return ['ECONNREFUSED', 'ECONNRESET'].includes(systemCode(error)) ? 'closed' : 'unknown';
}

function strongestOf(states: readonly PortState[]): PortState {
  if (states.includes('open')) return 'open';
  return states.includes('unknown') ? 'unknown' : 'closed';
}

/** The result of `answer`, or `late` if there is none in time. If this process was paused, it reads its input first. */
async function orLate<T>(answer: Promise<T>, late: T): Promise<T> {
  const timeout = sleep(WAIT_MS).then(() => nextIteration(late));
  return await Promise.race([answer, timeout]);
}

/** The first byte of a QUIC packet, so that the datagram does not count as gossip. */
const QUIC_BYTE = Buffer.of(0x40);
const WAIT_MS = 500;
