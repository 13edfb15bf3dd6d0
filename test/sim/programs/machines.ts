/** The machines of `../whole`, running a generated program instead of their fixed one. */

import { silentLogger } from '../../../src/base/index.js';
import { createGateway } from '../../../src/http/gateway.js';
import type { Implementation } from '../../../src/rpc/index.js';
import { ClientMachine, type User } from '../whole/client-machine.js';
import { WorkerMachine } from '../whole/worker-machine.js';
import { type Application, CALL_HEADER } from './application.js';
import { pick } from './generate.js';
import { Handlers } from './handlers.js';
import { implementVault } from './secrets.js';
import { SuspendableProcess } from './suspendable-process.js';

export class ProgramWorker extends WorkerMachine {
  readonly serviceNames: readonly string[];
  /** Above the longest call, as the guide to deploying advises. */
  protected override readonly drainMs = 35_000;
  private readonly application: Application;

  constructor(application: Application, id: string, serviceNames: readonly string[]) {
    super(application.world, 'worker', id);
    this.application = application;
    this.serviceNames = serviceNames;
  }

  /** Whether it is registered, and neither drains nor has a fault. */
  get isServing(): boolean {
    return this.isHealthy && this.hasJoined;
  }

  override services(): Implementation[] {
    const handlers = new Handlers(this.application, this);
    const { services } = this.application.history.program;
    const plans = services.filter(({ name }) => this.serviceNames.includes(name));
    return [...plans.map((plan) => handlers.implement(plan)), implementVault()];
  }
}

/** A client with its own certificate, which calls the program's scripts at random during each episode. */
export class Tenant extends ClientMachine {
  declare readonly process: SuspendableProcess;
  private readonly application: Application;
  private readonly hasGateway: boolean;
  private callOnce: (() => void) | undefined;

  constructor(application: Application, id: string, hasGateway: boolean) {
    super(application.world, 'client', id, new SuspendableProcess({ clock: application.world.clock }));
    this.application = application;
    this.hasGateway = hasGateway;
  }

  /** Like `pause`, but the monotonic clock stops too. */
  suspend(): void {
    this.pause();
    this.process.suspend();
  }

  /** Makes several calls as soon as the process runs. After a pause, that is before it has read its sockets. */
  burst(): void {
    this.process.defer(() => {
      for (let count = 0; count < BURST_CALLS; count += 1) this.callOnce?.();
    });
  }

  protected override use({ client, random }: User): void {
    const { application } = this;
    const options = { services: [...application.definitions.values()], requestHeaders: [CALL_HEADER] };
    const gateway = this.hasGateway ? createGateway(client, { ...options, logger: silentLogger }) : undefined;
    let inFlight = 0;
    const callOnce = (): void => {
      const { episode, history } = application;
      if (episode === undefined) return;
      const script = pick(random, history.program.scripts);
      // The history has the error.
      const done = application.call(script, { machine: this, client, episode, gateway }).catch(() => undefined);
      inFlight += 1;
      void done.then(() => {
        inFlight -= 1;
      });
    };
    const loop = (): void => {
      // Without a limit, a slow actor would be overloaded, which is a reason to fail.
      if (inFlight < IN_FLIGHT_MAX) callOnce();
      this.process.setTimer(random.float() * PAUSE_MS_MAX, loop);
    };
    this.callOnce = callOnce;
    loop();
    // The first calls of a new process race with its deny list.
    if (application.revocation !== undefined) this.burst();
  }

  protected override ended(): void {
    super.ended();
    this.callOnce = undefined;
  }
}

/** The client that sets the access rules and replaces directors. It makes no calls. */
export class OperatorClient extends ClientMachine {
  protected override use(): void {}
}

const BURST_CALLS = 3;
const IN_FLIGHT_MAX = 6;
const PAUSE_MS_MAX = 1_000;
