import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { formatAddress, type SocketAddress } from '../../base/index.js';

/**
 * Forwards a fixed port to the inspector of a process. The process cannot own that port, because it overlaps with its successor
 * during a reload. The relay can also disconnect the debugger, without which a process neither leaves a breakpoint nor exits.
 */
export class InspectorRelay {
  private readonly server = createServer({ noDelay: true }, (socket) => this.forward(socket)).unref();
  /** By worker. The first is the oldest, which serves until its successor is ready. */
  private readonly targets = new Map<object, { readonly port: number; readonly sockets: Set<Socket> }>();

  /** Listens until this process exits. Resolves with `HOST:PORT`. */
  async listen({ host, port }: SocketAddress): Promise<string> {
    await once(this.server.listen(port, host), 'listening');
    return formatAddress({ host, port: (this.server.address() as AddressInfo).port });
  }

  set(worker: object, port: number): void {
    this.targets.set(worker, { port, sockets: new Set() });
  }

  /** Disconnects the debuggers of this worker. When they reconnect, they reach its successor. */
  delete(worker: object): void {
    for (const socket of this.targets.get(worker)?.sockets ?? []) socket.destroy();
    this.targets.delete(worker);
  }

  private forward(socket: Socket): void {
    const [target] = this.targets.values();
    if (target === undefined) {
      socket.destroy();
      return;
    }
    const inspector = connect({ host: '127.0.0.1', port: target.port, noDelay: true });
    target.sockets.add(socket);
    inspector.on('error', () => socket.destroy());
    socket.on('error', () => undefined);
    socket.on('close', () => {
      target.sockets.delete(socket);
      inspector.destroy();
    });
    socket.pipe(inspector).pipe(socket);
  }
}
