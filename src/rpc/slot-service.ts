import * as v from 'valibot';
import { LIMITS } from '../base/index.js';
import { TRAFFIC_CLASSES } from '../transport/index.js';
import { bidiStream, defineService } from './service.js';

/** Maximum number of slots that one message requests or grants. */
export const SLOTS_PER_MESSAGE_MAX = 1_024;

/** Maximum number of fairness keys in one request. */
export const KEYS_PER_REQUEST_MAX = 256;

/** The header in which a call names the slot that was granted for it. Handlers do not see it. */
export const SLOT_HEADER = 'flotilla-slot';

/** The slot id of a call without a reservation, whose client queues it if no slot is free. */
export const ANY_SLOT = 'any';

const methodSchema = v.pipe(v.string(), v.maxLength(255));
const countSchema = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const idsSchema = v.array(countSchema);
const keySchema = v.pipe(v.string(), v.maxLength(LIMITS.fairnessKeyCharsMax));

const waitingEntries = {
  /** The number of waiting calls that this worker may serve; 0 withdraws the request. */
  count: v.pipe(countSchema, v.maxValue(SLOTS_PER_MESSAGE_MAX)),
  /** The priority of the first of them, and how long it has waited. */
  priority: v.picklist(TRAFFIC_CLASSES),
  waitedMs: v.pipe(v.number(), v.finite(), v.minValue(0)),
};

const keyRequestSchema = v.object({ key: keySchema, ...waitingEntries });

const requestSchema = v.object({
  method: methodSchema,
  ...waitingEntries,
  /** The same by fairness key, for the keys that are next. Missing if no call has a key. */
  keys: v.optional(v.pipe(v.array(v.unknown()), v.maxLength(KEYS_PER_REQUEST_MAX), v.array(keyRequestSchema))),
  /** Whether the worker should answer with `isFull` if it cannot grant all of them immediately. */
  isProbe: v.boolean(),
  /** Granted slots that the client returns. */
  unused: idsSchema,
});

const grantSchema = v.object({
  method: methodSchema,
  /** The ids of the slots that are reserved for the client. */
  slots: v.pipe(idsSchema, v.maxLength(SLOTS_PER_MESSAGE_MAX)),
  isFull: v.boolean(),
  /** The fairness key for which each slot is reserved, if the request had keys. */
  keys: v.optional(v.array(keySchema)),
  concurrencyPerKey: v.optional(v.pipe(countSchema, v.minValue(1))),
  /** Why the worker grants no slots for now. The request stays open. */
  unready: v.optional(v.string()),
});

/** A client's demand for slots of a method. It replaces the previous one. */
export type SlotRequest = v.InferOutput<typeof requestSchema>;
export type KeyRequest = v.InferOutput<typeof keyRequestSchema>;
export type SlotGrant = v.InferOutput<typeof grantSchema>;

/**
 * Binds waiting calls to workers late, as in Sparrow (Ousterhout et al. 2013). A client reports to the workers how many
 * calls it has waiting, a worker reserves each slot that becomes free for one client, and only then is a call sent.
 */
export const SlotService = defineService('flotilla.slots', {
  exchange: bidiStream<SlotRequest, SlotGrant>({
    compressible: false,
    input: v.config(requestSchema, { abortEarly: true }),
  }),
});

export function isSlotGrant(message: unknown): message is SlotGrant {
  return v.is(grantSchema, message);
}

/** The unsent messages of one side of the exchange. There is at most one for each method, so a slow reader costs no memory. */
export class SlotOutbox<Message extends { readonly method: string }> implements AsyncIterable<Message> {
  private readonly unsent = new Map<string, Message>();
  private wake: (() => void) | undefined;
  private isClosed = false;

  /** Returns the unsent message for a method, which may still be changed. */
  get(method: string): Message | undefined {
    return this.unsent.get(method);
  }

  put(message: Message): Message {
    this.unsent.set(message.method, message);
    this.wake?.();
    return message;
  }

  close(): void {
    this.isClosed = true;
    this.wake?.();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Message, void, undefined> {
    while (!this.isClosed) {
      const [message] = this.unsent.values();
      if (message === undefined) {
        await new Promise<void>((resolve) => {
          this.wake = resolve;
        });
        this.wake = undefined;
      } else {
        this.unsent.delete(message.method);
        yield message;
      }
    }
  }
}
