import { type Clock, pause } from '../../../base/index.js';
import { capturedBytes } from '../../messages/encoding.js';
import type { AttemptMessages } from '../../messages/upload.js';
import { timeoutOf } from '../../overload/load-shedder.js';
import { FRAME_HEADER_BYTES } from '../../wire/frame.js';
import type { UploadTicket } from './ticket.js';

/**
 * Finds out whether a stream needs more than `shareBytes` before its deadline, by reading its first messages. Their `Upload` keeps
 * them for the call, and also an error. A stream that ends earlier, or whose producer is too slow, is not large.
 *
 * @returns a function that stops reading, after which `onResult` is not called
 */
export function readAhead(
  clock: Clock,
  peek: Peek,
  upload: UploadTicket,
  shareBytes: number,
  onResult: (isLarge: boolean) => void,
): () => void {
  const messages = peek(() => decide(true));
  // A slow producer must not use up the call's `queueTimeoutMs` here.
  const queueLeftMs = (upload.queueBudget?.endMs ?? Number.POSITIVE_INFINITY) - upload.startedAtMs;
  const availableMs = Math.min(timeoutOf(upload), Math.max(1, queueLeftMs));
  const intervalMs = Math.min(
    availableMs / PACE_CHECKS,
    upload.isBidirectional ? BIDI_INTERVAL_MS_MAX : INTERVAL_MS_MAX,
  );
  let timer = clock.setTimer(intervalMs, checkPace);
  let checkedBytes = 0;
  let isStopped = false;

  function checkPace(): void {
    if (upload.knownBytes - checkedBytes < (shareBytes * intervalMs) / availableMs) decide(false);
    else timer = clock.setTimer(intervalMs, checkPace);
    checkedBytes = upload.knownBytes;
  }

  async function exceedsShare(): Promise<boolean> {
    for (let count = 1; upload.knownBytes <= shareBytes; count += 1) {
      const { done, value } = await messages.next();
      if (done === true) return false;
      upload.knownBytes += capturedBytes(value) + FRAME_HEADER_BYTES;
      if (count % MESSAGES_PER_ITERATION === 0) await pause(clock, 0);
    }
    return true;
  }

  function decide(isLarge: boolean): void {
    if (isStopped) return;
    stop();
    onResult(isLarge);
  }

  function stop(): void {
    isStopped = true;
    timer.cancel();
    void messages.close();
  }

  exceedsShare().then(decide, () => decide(false));
  return stop;
}

/** Begins a read of a call's messages that the call repeats. `onLimit` is called when no more can be kept. */
export type Peek = (onLimit: () => void) => AttemptMessages;

/** How often the producer's pace is checked within a timeout. */
const PACE_CHECKS = 10;
/** A producer that pauses is detected after two checks, and its slot is reserved for 2 s. */
const INTERVAL_MS_MAX = 750;
/** The producer of a bidirectional stream may be waiting for a reply. */
const BIDI_INTERVAL_MS_MAX = 250;
/** A producer that never waits must not block the event loop. */
const MESSAGES_PER_ITERATION = 1_024;
