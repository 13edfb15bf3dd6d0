import { type KeyValue, type RangeOp, type RangeReply, SKIPPED_PER_STEP } from '../../metadata/index.js';
import type { EtcdContext, RequestOrigin } from '../context.js';

/**
 * Reads a range of any size in pages, all at one revision.
 *
 * @param use receives each page in key order, within the slice that has read it
 * @throws GrpcError also when the revision is compacted before everything is read
 */
export async function readPages(
  context: EtcdContext,
  { range, revision, keysOnly = false }: Pick<RangeOp, 'range' | 'revision'> & { readonly keysOnly?: boolean },
  call: RequestOrigin,
  use: (items: readonly KeyValue[]) => void,
): Promise<void> {
  let from: string | undefined = range.from;
  const readNext = (): void => {
    const op = { type: 'range', limit: 0, revision, keysOnly, countOnly: false, skippedMax: SKIPPED_PER_STEP } as const;
    const page = context.read({ ...op, range: { from: from ?? '', to: range.to } }, call.user);
    use(page.items);
    from = nextKeyOf(page);
  };
  while (from !== undefined) await context.schedule(call, readNext);
}

/** The key at which the next page begins; `undefined` after the last one. */
export function nextKeyOf({ items, more, next }: RangeReply): string | undefined {
  const last = items.at(-1);
  return next ?? (more && last !== undefined ? `${last.key}\u0000` : undefined);
}
