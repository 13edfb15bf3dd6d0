/** What the page and the workers share. */
import { defineActor, serverStream, unary } from 'flotilla-rpc/browser';
import * as v from 'valibot';

export const ROOMS = ['lobby', 'help', 'random'];

export interface Message {
  readonly seq: number;
  readonly id: string;
  readonly user: string;
  readonly text: string;
  readonly at: Date;
  readonly worker: string;
}

const Post = v.object({ id: v.pipe(v.string(), v.maxLength(64)), text: v.pipe(v.string(), v.maxLength(500)) });

export const Room = defineActor('room', {
  /** Returns the message's sequence number. Posting an `id` again adds nothing, so a post can be retried. */
  post: unary<v.InferOutput<typeof Post>, number>({ input: Post, idempotent: true }),
  /** Sends the messages after a sequence number, and then each new one. */
  follow: serverStream<number, Message>({ input: v.number(), idempotent: true, resume: (_, last) => last.seq }),
  /** Deletes the messages before a time. */
  prune: unary<Date, void>({ idempotent: true }),
});
