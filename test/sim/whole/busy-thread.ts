import type { Timer } from '../../../src/base/index.js';
import { BUSY_CHECK_MS, BusyDetector } from '../../../src/system/busy-detector.js';
import type { StartHandlerWatch } from '../../../src/system/index.js';
import { testIdentity } from '../../../src/testing/index.js';
import type { DatagramChannel } from '../../../src/transport/index.js';
import { BULK_PORT, type Machine } from './machine.js';

/** The watchdog thread of a simulated worker: it runs while a handler blocks the rest of the process. */
export class BusyThread {
  /** The notices that were sent, for tests that replay them. */
  readonly sent: Uint8Array[] = [];
  private readonly machine: Machine;
  private detector: BusyDetector | undefined;
  private channel: DatagramChannel | undefined;
  private timer: Timer | undefined;
  private beat = 0;

  constructor(machine: Machine) {
    this.machine = machine;
  }

  /** A dedicated socket, like that of the real thread. */
  get socket(): DatagramChannel {
    const { world, host, id } = this.machine;
    this.channel ??= world.network
      .createEndpoint({ identity: testIdentity('worker', id), address: { host, port: BULK_PORT + 1 } })
      .datagrams(() => undefined, { bytesMax: 1_200 });
    return this.channel;
  }

  readonly watch: StartHandlerWatch = ({ onBlocked }) => ({
    update: (worker) => {
      this.detector ??= new BusyDetector(worker, {
        send: (notice, to) => {
          this.sent.push(notice);
          this.socket.send(notice, to);
        },
        report: (period) => onBlocked?.(period),
      });
      this.detector.worker = worker;
    },
    close: () => this.end(),
  });

  /** Blocks the event loop of the process. Resolves when it runs again. */
  block(ms: number): Promise<void> {
    const { machine } = this;
    const { clock } = machine.world;
    const endMs = clock.nowMs() + ms;
    const look = (): void => {
      const isOver = clock.nowMs() >= endMs;
      if (isOver) this.beat += 1;
      if (this.detector?.worker.isIdle === false) this.detector.check(this.beat, false, machine.process.wallMs());
      if (isOver) machine.resume();
      else this.timer = clock.setTimer(BUSY_CHECK_MS, look);
    };
    this.beat += 1;
    machine.pause();
    this.timer = clock.setTimer(BUSY_CHECK_MS, look);
    return new Promise((resolve) => machine.process.setTimer(0, resolve));
  }

  /** The process has ended. */
  end(): void {
    this.timer?.cancel();
    this.detector = undefined;
  }
}
