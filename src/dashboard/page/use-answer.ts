import { useEffect, useState } from 'preact/hooks';
import { NO_ANSWER, type Reply, request } from './request.js';

/**
 * What the page knows about one path. `body` is that of the last successful request, and is out of date while there is `trouble`.
 * No field is set at first.
 */
export type Answer<Body> = Reply<Body> & { readonly refresh: () => void };

interface Schedule {
  /** The pause between requests. Default: 3 seconds. */
  readonly pauseMs?: number;
  /** Whether a hidden tab polls too. */
  readonly inBackground?: boolean;
  /** A change starts a request immediately. */
  readonly revision?: number;
}

/** Polls JSON from the director. Everything that the page shows comes through here, so that nothing is out of date unnoticed. */
export function useAnswer<Body>(path: string, schedule: Schedule = {}): Answer<Body> {
  const { pauseMs = PAUSE_MS, inBackground = false, revision = 0 } = schedule;
  const [latest, setLatest] = useState<{ readonly path: string; readonly reply: Reply<Body> }>({ path, reply: {} });
  const [refreshes, setRefreshes] = useState(0);
  useEffect(() => {
    const onReply = (reply: Reply<Body>): void =>
      setLatest((before) => {
        // What has been removed or forbidden is not out of date, but gone.
        const isGone = reply.status === 403 || reply.status === 404;
        const body = before.path === path && !isGone ? before.reply.body : undefined;
        return { path, reply: body === undefined ? reply : { body, ...reply } };
      });
    return poll(path, pauseMs, inBackground, onReply);
  }, [path, pauseMs, inBackground, revision, refreshes]);
  return { ...(latest.path === path && latest.reply), refresh: () => setRefreshes((last) => last + 1) };
}

/**
 * Requests `path` until the returned function is called. A reply that is late counts as trouble until it arrives, whether the
 * director hangs, the tab was hidden or the computer has slept.
 */
function poll<Body>(path: string, pauseMs: number, inBackground: boolean, onReply: (reply: Reply<Body>) => void) {
  const ended = new AbortController();
  const { signal } = ended;
  // The wall clock, because the monotonic one may stop while the computer sleeps.
  let dueMs = Date.now();
  let isInFlight = false;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const load = async (): Promise<void> => {
    if (isInFlight || (document.hidden && !inBackground)) return;
    isInFlight = true;
    clearTimeout(timer);
    const patienceMs = Math.min(LATE_MS, dueMs + LATE_MS - Date.now());
    if (patienceMs <= 0) onReply({ trouble: PAUSED });
    timer = setTimeout(() => onReply({ trouble: NO_ANSWER }), patienceMs > 0 ? patienceMs : LATE_MS);
    const reply = await request<Body>(path, { signal });
    if (signal.aborted) return;
    isInFlight = false;
    clearTimeout(timer);
    onReply(reply);
    dueMs = Date.now() + pauseMs;
    // Another request with the same token would only fail again.
    if (reply.status === 401) ended.abort();
    else timer = setTimeout(load, pauseMs);
  };
  document.addEventListener('visibilitychange', load, { signal });
  // A browser may freeze a hidden tab for hours, and shows its title meanwhile.
  document.addEventListener('freeze', () => onReply({ trouble: PAUSED }), { signal });
  void load();
  return () => {
    ended.abort();
    clearTimeout(timer);
  };
}

const PAUSE_MS = 3_000;
/** Longer than the director waits for the other nodes. */
const LATE_MS = 4_000;
const PAUSED = 'the browser has paused this tab';
