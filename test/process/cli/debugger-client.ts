import { once } from 'node:events';
import type { Debugger } from 'node:inspector';
import { fetch, WebSocket } from 'undici';
import { until } from './flotilla.js';

interface Message {
  readonly id?: number;
  readonly method?: string;
  readonly params?: Record<string, unknown>;
  readonly result?: { readonly result?: { readonly value?: unknown } };
  /** The session of the thread that has sent it. */
  readonly thread?: unknown;
}

/** A client of the inspector protocol. Like the debuggers of editors, it also attaches to the threads of the process. */
export class DebuggerClient {
  readonly closed: Promise<unknown>;
  private readonly socket: WebSocket;
  private readonly messages: Message[] = [];
  private lastId = 0;

  private constructor(socket: WebSocket) {
    this.socket = socket;
    this.closed = new Promise((resolve) => socket.addEventListener('close', resolve));
    socket.addEventListener('message', ({ data }) => {
      const message = JSON.parse(data);
      const { method, params } = message;
      const isFromThread = method === 'NodeWorker.receivedMessageFromWorker';
      this.messages.push(isFromThread ? { ...JSON.parse(params.message), thread: params.sessionId } : message);
    });
  }

  static async attach(address: string): Promise<DebuggerClient> {
    const [target] = (await (await fetch(`http://${address}/json/list`)).json()) as { webSocketDebuggerUrl: string }[];
    const client = new DebuggerClient(new WebSocket(target!.webSocketDebuggerUrl));
    await once(client.socket, 'open');
    await client.request('NodeWorker.enable', { waitForDebuggerOnStart: false });
    await client.request('Debugger.enable');
    for (const { params } of client.messages.filter(({ method }) => method === 'NodeWorker.attachedToWorker')) {
      const isRunner = Object(params?.workerInfo).url.includes('handler-main');
      if (isRunner) await client.request('Debugger.enable', {}, params?.sessionId);
    }
    return client;
  }

  /** Waits for the next pause. */
  async paused() {
    const { params, thread } = await this.take(({ method }) => method === 'Debugger.paused');
    const { callFrameId, location } = (params!.callFrames as Debugger.CallFrame[])[0]!;
    const script = this.messages.find(
      (other) => other.thread === thread && other.params?.scriptId === location.scriptId,
    );
    return {
      location,
      sourceMapUrl: String(script?.params?.sourceMapURL),
      evaluate: async (expression: string) =>
        (await this.request('Debugger.evaluateOnCallFrame', { callFrameId, expression }, thread)).result?.result?.value,
      resume: () => this.request('Debugger.resume', {}, thread),
    };
  }

  private request(method: string, params: object = {}, thread?: unknown): Promise<Message> {
    const id = ++this.lastId;
    const message = JSON.stringify({ id, method, params });
    const forThread = { id: -id, method: 'NodeWorker.sendMessageToWorker', params: { sessionId: thread, message } };
    this.socket.send(thread === undefined ? message : JSON.stringify(forThread));
    return this.take((reply) => reply.id === id);
  }

  private async take(matches: (message: Message) => boolean): Promise<Message> {
    await until(() => this.messages.some(matches));
    return this.messages.splice(this.messages.findIndex(matches), 1)[0]!;
  }
}
