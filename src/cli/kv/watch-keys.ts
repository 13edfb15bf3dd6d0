import { withDirectors } from '../connect-client.js';
import { EXIT_OK } from '../failure.js';
import type { ConnectFlags, JsonFlags } from '../input/shared-options.js';
import { print, printError, printJson } from '../output/print.js';
import { StopRequest } from '../serving/stop-request.js';
import { eventJson, eventLine } from './entry-format.js';
import { type SelectionFlags, selectionOf } from './select-keys.js';

export interface WatchFlags extends ConnectFlags, JsonFlags, SelectionFlags {
  readonly fromRevision?: number;
}

/** Runs `kv watch`, which prints changes until a signal ends it. */
export async function runWatch(prefix: string | undefined, flags: WatchFlags): Promise<number> {
  const keys = selectionOf(prefix, flags);
  const { signal } = new StopRequest();
  return await withDirectors(flags, async ({ metadata }) => {
    const watch = metadata.watch(keys, { fromRevision: flags.fromRevision, signal });
    try {
      // This line goes to stderr, because scripts read the changes from stdout.
      printError(`flotilla: watching after revision ${await watch.ready()}`);
      for await (const event of watch) {
        if (flags.json) printJson(eventJson(event));
        else print(eventLine(event));
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
    return EXIT_OK;
  });
}
