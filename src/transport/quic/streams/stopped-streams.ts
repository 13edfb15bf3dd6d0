import type { NativeConnection } from '../native.js';
import { isStreamGone } from './errors.js';

/**
 * The streams that this side has stopped and that quiche has not released yet.
 *
 * quiche 0.18 releases a stream, so that the peer may open another one, when its send side is acknowledged or when the
 * application reads its end. Neither happens if a stream is stopped after its send side was acknowledged, so it would
 * stay as long as the connection. Sending its empty FIN once more brings another acknowledgement.
 */
export class StoppedStreams {
  /** How many sweeps each stream has survived, by stream id. */
  private readonly sweeps = new Map<number, number>();

  get size(): number {
    return this.sweeps.size;
  }

  /** How many streams quiche will probably never release. */
  stuck = 0;

  add(id: number): void {
    this.sweeps.set(id, 0);
  }

  /**
   * Has quiche release streams, and returns whether something has to be sent for that.
   *
   * @param open the streams that are still in use. This side may go on writing to them, so they must not get a FIN
   */
  sweep(native: NativeConnection, open: ReadonlyMap<number, unknown>): boolean {
    let hasToSend = false;
    this.stuck = 0;
    for (const [id, survived] of this.sweeps) {
      if (open.has(id)) continue;
      if (isReleased(native, id)) {
        this.sweeps.delete(id);
        continue;
      }
      this.sweeps.set(id, survived + 1);
      if (survived > SWEEPS_MAX) this.stuck += 1;
      if (native.streamFinished(id) && resendFin(native, id)) hasToSend = true;
    }
    return hasToSend;
  }
}

function isReleased(native: NativeConnection, id: number): boolean {
  try {
    native.streamCapacity(id);
    return false;
  } catch (error) {
    return isStreamGone(error);
  }
}

function resendFin(native: NativeConnection, id: number): boolean {
  try {
    return native.streamSend(id, NOTHING, true) !== null;
  } catch {
    return false;
  }
}

/** A sweep is made about once a second. */
const SWEEPS_MAX = 30;
const NOTHING = Buffer.alloc(0);
