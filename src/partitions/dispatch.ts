import {
  type AnyMethod,
  type CallContext,
  type CallState,
  callOf,
  hasStreamResult,
  holdingOutput,
  isThenable,
  type MessageSource,
  outputOf,
  type PartitionAddress,
  type UntypedHandler,
} from '../rpc/index.js';
import type { PartitionHandler } from './api.js';
import type { Partition } from './partition.js';
import type { PartitionCall } from './running-calls.js';

/** Returns the open partition that accepts a call, or throws the call's rejection. */
type Admit = (call: PartitionCall, address: PartitionAddress | undefined) => Partition;

/**
 * Wraps the handler of a method. A call counts as running until its handler has ended, and none of its replies or errors leaves
 * unless the worker still owns the partition.
 */
export function dispatcherOf({ kind }: AnyMethod, handler: PartitionHandler, admit: Admit): UntypedHandler {
  const begin = (context: CallContext): { call: PartitionCall; partition: Partition } => {
    // The record is much faster to use than the context.
    const record = callOf(context) as CallState;
    const call = { context, isStream: kind !== 'unary', isResumable: record.isResumable === true };
    const partition = admit(call, record.partition);
    record.holder = partition;
    return { call, partition };
  };

  if (!hasStreamResult(kind)) {
    return (input, context) => {
      const { call, partition } = begin(context);
      let output: unknown;
      try {
        output = handler(partition.opened?.state, input, context);
      } catch (error) {
        partition.confirm();
        throw error;
      }
      if (isThenable(output)) return awaitReply(partition, call, output);
      partition.confirm();
      return output;
    };
  }
  async function* replies(input: unknown, context: CallContext): AsyncGenerator<unknown, void, undefined> {
    const { call, partition } = begin(context);
    let source: MessageSource | undefined;
    partition.calls.add(call);
    try {
      const run = holdingOutput(kind, handler.bind(undefined, partition.opened?.state));
      source = await outputOf(context).open(run(input, context));
      for await (const message of source) {
        partition.confirm();
        yield message;
      }
    } finally {
      await source?.return();
      end(partition, call);
    }
  }
  return (input, context) => {
    // Only a rejection that is thrown synchronously stays a redirect if an interceptor retries the call.
    begin(context);
    return outputOf(context).add(replies(input, context));
  };
}

async function awaitReply(partition: Partition, call: PartitionCall, output: PromiseLike<unknown>): Promise<unknown> {
  partition.calls.add(call);
  try {
    return await output;
  } finally {
    end(partition, call);
  }
}

/** @throws RpcError `PARTITION_LOST`, which replaces the outcome of the handler */
function end(partition: Partition, call: PartitionCall): void {
  partition.calls.delete(call);
  partition.confirm();
}
