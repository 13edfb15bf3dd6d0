import type { KeyValue, MetadataUser, RangeOp, RangeReply } from '../../metadata/index.js';
import type { EtcdContext } from '../context.js';
import { etcdError } from '../errors.js';
import { type GrpcCall, LargeResponse } from '../grpc/method.js';
import { type RangeRequestMessage, RangeResponse } from '../messages.js';
import { encodeMessage } from '../protobuf/encode.js';
import type { Draft } from '../protobuf/schema.js';
import { mergeSorted } from './merge-sorted.js';
import { bytesOf, filterOf, itemOf, orderOf } from './range-items.js';
import { nextKeyOf } from './read-pages.js';

/**
 * Reads a range that is too large for one event-loop iteration. All parts are read at the same revision, and each is encoded as
 * soon as it is read, unless the items have to be sorted.
 */
export class LargeRange {
  private readonly context: EtcdContext;
  private readonly request: RangeRequestMessage;
  private readonly op: RangeOp;
  private readonly call: GrpcCall<MetadataUser>;
  private readonly header: Draft<typeof RangeResponse>['header'];
  private readonly parts: Buffer[] = [];
  private readonly sorted: (readonly KeyValue[])[] = [];
  private readonly order: ReturnType<typeof orderOf>;
  private readonly isWanted: ReturnType<typeof filterOf>;
  /** How many items determine the response: one more than its limit, to detect that there are more. */
  private readonly neededItems: number;
  private chosen = 0;
  private encoded = 0;
  private count = 0;
  private responseBytes = 0;
  private preparedBytes = 0;

  /** @param op the whole range, with the revision at which all parts are read */
  constructor(
    context: EtcdContext,
    { request, op, header }: { request: RangeRequestMessage; op: RangeOp; header: LargeRange['header'] },
    call: GrpcCall<MetadataUser>,
  ) {
    this.context = context;
    this.request = request;
    this.op = op;
    this.call = call;
    this.header = header;
    this.order = orderOf(request);
    this.isWanted = filterOf(request);
    const isOpen = request.limit <= 0 || (op.limit === 0 && this.order !== undefined);
    this.neededItems = isOpen ? Number.POSITIVE_INFINITY : request.limit + 1;
  }

  /** @param first the beginning of the range. @throws GrpcError */
  async answer(first: RangeReply): Promise<LargeResponse> {
    const { context, call, request } = this;
    try {
      let page: RangeReply | undefined = first;
      const next = (): RangeReply | undefined => (page === undefined ? undefined : this.next(page));
      while (page !== undefined) {
        if (call.signal.aborted) throw etcdError('stopped');
        page = await context.schedule(call, next);
      }
      if (this.order !== undefined) await this.addSorted(this.order);
      const more = request.limit > 0 && this.chosen > request.limit;
      const rest = encodeMessage(RangeResponse, { header: this.header, more, count: this.count });
      return new LargeResponse([...this.parts, rest]);
    } finally {
      context.memoryOf(call.user).prepare(-this.preparedBytes);
    }
  }

  /** Takes the items of a page, and reads the next one if there is more. */
  private next(page: RangeReply): RangeReply | undefined {
    this.count += page.count;
    if (!this.isCounting) this.add(page.items);
    const from = nextKeyOf(page);
    if (from === undefined) return undefined;
    const range = { from, to: this.op.range.to };
    return this.context.read({ ...this.op, range, limit: 0, countOnly: this.isCounting }, this.call.user);
  }

  /** Whether the remaining keys are only counted. */
  private get isCounting(): boolean {
    return this.op.countOnly || this.chosen >= this.neededItems;
  }

  private add(page: readonly KeyValue[]): void {
    const wanted = this.isWanted === undefined ? page : page.filter(this.isWanted);
    const items = wanted.slice(0, this.neededItems - this.chosen);
    this.chosen += items.length;
    this.prepare(items);
    if (this.order !== undefined) this.sorted.push([...items].sort(this.order));
    else this.encode(items);
  }

  private async addSorted(order: (a: KeyValue, b: KeyValue) => number): Promise<void> {
    const schedule = (run: () => void): Promise<void> => this.context.schedule(this.call, run);
    const items = await mergeSorted(this.sorted, order, schedule);
    for (let at = 0; at < items.length && this.encoded < this.itemsMax; at += PART_ITEMS) {
      await schedule(() => this.encode(items.slice(at, at + PART_ITEMS)));
    }
  }

  private encode(items: readonly KeyValue[]): void {
    const kvs = items
      .slice(0, this.itemsMax - this.encoded)
      .map((item) => itemOf(this.request, item, this.context.leaseIds));
    this.encoded += kvs.length;
    this.parts.push(encodeMessage(RangeResponse, { kvs }));
  }

  private get itemsMax(): number {
    return this.request.limit > 0 ? this.request.limit : Number.POSITIVE_INFINITY;
  }

  /** @throws GrpcError when the response is too large, or the reply budget is exhausted */
  private prepare(items: readonly KeyValue[]): void {
    const memory = this.context.memoryOf(this.call.user);
    const bytes = bytesOf(items);
    this.responseBytes += bytes;
    // Items that are to be sorted stay objects until all are read.
    const keptBytes = this.order === undefined ? bytes : bytes + items.length * OBJECT_BYTES;
    this.preparedBytes += keptBytes;
    memory.prepare(keptBytes);
    if (this.responseBytes > RESPONSE_BYTES_MAX) throw etcdError('requestTooLarge');
    if (memory.isFull()) throw etcdError('tooManyRequests');
  }
}

/** The memory overhead of an item, beyond its key and value. */
const OBJECT_BYTES = 200;
const PART_ITEMS = 2_000;
export const RESPONSE_BYTES_MAX = 128 * 1024 * 1024;
