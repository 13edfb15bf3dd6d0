import type { Command } from 'commander';
import { RpcError } from '../../base/index.js';
import type { ClusterClient, WorkerResult } from '../../client/index.js';
import { type ClusterCallOptions, type MethodRef, withoutInputConsumed } from '../../rpc/index.js';
import { findMethod, withClient } from '../connect-client.js';
import { EXIT_FAILED, EXIT_OK, errorJson, errorLine, type Finish, UsageError } from '../failure.js';
import { readJson, readJsonLines } from '../input/read-input.js';
import { addConnect, type ConnectFlags, commandTimeoutFlag, filterFlag } from '../input/shared-options.js';
import { print, printData, printJson, toReadable } from '../output/print.js';

interface CallFlags extends ConnectFlags {
  readonly filter?: string;
  readonly timeout: number;
  readonly stream: boolean;
  readonly all: boolean;
}

interface CallRequest {
  readonly client: ClusterClient;
  readonly method: string;
  readonly input: string;
  readonly flags: CallFlags;
  readonly options: ClusterCallOptions;
}

export function addCall(program: Command, finish: Finish): void {
  const command = program
    .command('call')
    .description('Call a method of a worker and print its reply. Each message of a stream is printed on its own line.')
    .argument('<METHOD>', 'SERVICE.METHOD')
    .argument('[JSON]', 'the input; - reads it from standard input', '{}')
    .addOption(filterFlag())
    .addOption(commandTimeoutFlag('the whole call', 30_000))
    .option('--stream', 'send each line of the input as one message, for methods that take a stream', false)
    .option('--all', 'call every worker that serves the method and matches the filter, and print each reply', false);
  addConnect(command).action((method: string, input: string, flags: CallFlags) =>
    finish(runCall(method, input, flags)),
  );
}

async function runCall(method: string, input: string, flags: CallFlags): Promise<number> {
  if (flags.all && flags.stream) throw new UsageError("option '--stream' cannot be used with option '--all'");
  // Read the input before connecting, so that a mistake in it is reported immediately.
  const message = flags.stream ? undefined : await readJson(input);
  return await withClient(flags, { warmConnections: false }, async (client) => {
    const abort = new AbortController();
    const onSignal = (): void => abort.abort(RpcError.of('CANCELLED_BY_CALLER', 'interrupted'));
    process.once('SIGINT', onSignal);
    const options = { signal: abort.signal, timeoutMs: flags.timeout, filter: flags.filter };
    try {
      const call = { client, method, input, flags, options };
      return flags.all ? await callAll(call, message) : await callOne(call, message);
    } catch (error) {
      throw withoutInputConsumed(error);
    } finally {
      process.off('SIGINT', onSignal);
    }
  });
}

async function callOne(call: CallRequest, message: unknown): Promise<number> {
  const { client, method, flags, options } = call;
  const { kind, idempotent } = findMethod(client.callableWorkers(), method) ?? {
    kind: 'unary' as const,
    idempotent: false,
  };
  if (kind === 'unary' && flags.stream) {
    throw new UsageError(`option '--stream' is for methods that take a stream; ${method} takes one message`);
  }
  const ref: MethodRef = { name: method, definition: { kind, idempotent } };
  switch (kind) {
    case 'unary':
      printReply(flags, await client.callWorker(method, message, flags.filter, options));
      break;
    case 'serverStream':
      await printStream(flags, client.serverStream(ref, flags.stream ? await firstLine(call) : message, options));
      break;
    case 'clientStream':
      printReply(flags, await client.clientStream(ref, messagesOf(call, message), options));
      break;
    case 'bidiStream':
      await printStream(flags, client.bidiStream(ref, messagesOf(call, message), options));
      break;
  }
  return EXIT_OK;
}

async function callAll({ client, method, flags, options }: CallRequest, message: unknown): Promise<number> {
  const results = await client.callAllWorkers(method, message, flags.filter, options);
  if (results.length === 0) {
    const which = flags.filter === undefined ? '' : ` and matches ${flags.filter}`;
    throw RpcError.of('NO_WORKER', `no worker serves ${method}${which}`);
  }
  if (flags.json) printJson(results.map(resultJson));
  else for (const result of results) printResult(result);
  return results.every((result) => result.ok) ? EXIT_OK : EXIT_FAILED;
}

/**
 * The messages to send to a method that takes a stream: with `--stream` the lines of the input, otherwise the elements
 * of an array, or the input itself as the only message.
 */
function messagesOf({ flags, input }: CallRequest, message: unknown): AsyncIterable<unknown> | Iterable<unknown> {
  if (flags.stream) return readJsonLines(input);
  return Array.isArray(message) ? message : [message];
}

async function firstLine({ input }: CallRequest): Promise<unknown> {
  for await (const line of readJsonLines(input)) return line;
  throw new UsageError('the input has no lines');
}

async function printStream(flags: CallFlags, replies: AsyncIterable<unknown>): Promise<void> {
  for await (const reply of replies) printReply(flags, reply);
}

function printReply({ json }: CallFlags, reply: unknown): void {
  if (json) printJson(reply);
  else printData(toReadable(reply));
}

function printResult(result: WorkerResult): void {
  const text = result.ok ? toReadable(result.value) : errorLine(result.error);
  // Continuation lines are indented, so that a reply cannot pose as another worker's.
  print(`${result.worker}: ${result.ok && typeof result.value === 'string' ? text.replaceAll('\n', '\n  ') : text}`);
}

function resultJson(result: WorkerResult): unknown {
  const { worker } = result;
  return result.ok ? { worker, value: result.value } : { worker, ...errorJson(result.error) };
}
