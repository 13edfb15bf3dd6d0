import { Session } from 'node:inspector';
import type { Implementation } from '../../rpc/index.js';
import { inProcesses, inThreads, isThreaded, type ProcessOptions } from '../../worker/index.js';

/**
 * Adapts pools to a debugger. A runner at a breakpoint is not replaced when its caller gives up. Each module gets a single
 * process, so that all its calls reach the one to which the debugger is attached.
 */
export function withDebuggedPools(services: readonly Implementation[]): Implementation[] {
  const optionsByModule = new Map<string, ProcessOptions>();
  return services.map((item) => {
    if (!isThreaded(item)) return item;
    const { module, kind, ...declared } = item.inThreads;
    if (kind !== 'process') return inThreads(item.service, module, { ...declared, graceMs: GRACE });
    const { killPrograms, whenBroken } = declared;
    const options = optionsByModule.get(module) ?? { processes: 1, graceMs: GRACE, killPrograms, whenBroken };
    optionsByModule.set(module, options);
    return inProcesses(item.service, module, options);
  });
}

/**
 * Resumes each thread whenever it pauses from now on, so that the worker can drain. Node.js keeps the sessions and breakpoints
 * that a debugger has in threads after that debugger has disconnected.
 */
export function resumeThreads(): void {
  const session = new Session();
  const send = (sessionId: string, method: string): void =>
    session.post('NodeWorker.sendMessageToWorker', { sessionId, message: JSON.stringify({ id: 1, method }) });
  session.connect();
  session.on('NodeWorker.attachedToWorker', ({ params }) => send(params.sessionId, 'Debugger.enable'));
  session.on('NodeWorker.receivedMessageFromWorker', ({ params }) => {
    if (JSON.parse(params.message).method === 'Debugger.paused') send(params.sessionId, 'Debugger.resume');
  });
  session.post('NodeWorker.enable', { waitForDebuggerOnStart: false });
}

const GRACE = '1h';
