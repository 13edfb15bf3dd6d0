import { type Clock, type Logger, pause, RpcError } from '../../base/index.js';
import { type MethodRef, methodRef } from '../../rpc/index.js';
import { decodeSetStateReply, type WorkerKeyRequest } from '../messages.js';
import { RegistryService } from '../service.js';
import type { DirectorLink } from './director-link.js';

/** Notifies the directors that a worker is draining, and then that it has left. Errors are only logged. */
export class Departure {
  private readonly link: DirectorLink;
  private readonly worker: WorkerKeyRequest;
  private readonly clock: Clock;
  private readonly logger: Logger;
  private isDraining = false;
  /** Cancels the latest call. `undefined` if there was none, or it has failed. */
  private latest: AbortController | undefined;

  constructor(link: DirectorLink, worker: WorkerKeyRequest, clock: Clock, logger: Logger) {
    this.link = link;
    this.worker = worker;
    this.clock = clock;
    this.logger = logger;
  }

  /** @param hasRecord whether there is a record to change; otherwise that follows the registration */
  async drain(hasRecord: boolean): Promise<void> {
    this.isDraining = true;
    if (hasRecord) await this.notify(SET_STATE, { ...this.worker, state: 'draining' });
  }

  /** A new record is active again. */
  onRegistered(): void {
    if (this.isDraining) void this.drain(true);
  }

  /** Retries a notice that has failed. */
  onRenewed(): void {
    if (this.isDraining && this.latest === undefined) void this.drain(true);
  }

  deregister(): Promise<void> {
    this.close();
    return this.notify(DEREGISTER, this.worker);
  }

  close(): void {
    this.isDraining = false;
    this.latest?.abort();
  }

  private async notify(method: MethodRef, input: unknown): Promise<void> {
    this.latest?.abort();
    const call = new AbortController();
    this.latest = call;
    try {
      const { reply } = await this.link.askUrgently({ method, input, signal: call.signal });
      // The worker keeps accepting calls meanwhile, because clients may not know its replacement yet.
      const lagMs = method === SET_STATE ? decodeSetStateReply(reply).lagMs : undefined;
      if (lagMs !== undefined) await pause(this.clock, lagMs, call.signal);
    } catch (thrown) {
      if (this.latest === call) this.latest = undefined;
      const error = RpcError.from(thrown).message;
      this.logger.debug({ method: method.name, error }, 'the director could not be notified');
    }
  }
}

const SET_STATE = methodRef(RegistryService, 'setState');
const DEREGISTER = methodRef(RegistryService, 'deregister');
