import { Prng } from '../../../src/base/index.js';
import {
  isPrivate,
  type JobName,
  KEEP_MS,
  METHODS,
  type PlannedJob,
  type Program,
  type Step,
  type Task,
  type Tenant,
  WORKER_COUNT,
} from './program.js';

export function generateProgram(seed: number, episodeCount: number): Program {
  return new ProgramGenerator(new Prng(`families-${seed}`)).program(episodeCount);
}

/** There are few, so that their ids are reused. */
const ROOTS: readonly JobName[] = [
  { method: 'report', id: 'a' },
  { method: 'report', id: 'b' },
  { method: 'report', id: 'c' },
  { method: 'payroll', id: 'private-report' },
  { method: 'payroll', id: 'private-payroll' },
];

class ProgramGenerator {
  private readonly random: Prng;
  /** The latest plan of each root, by its id. */
  private readonly roots = new Map<string, PlannedJob>();
  /** The children that any new parent may have. */
  private shared: PlannedJob[] = [];
  private count = 0;

  constructor(random: Prng) {
    this.random = random;
  }

  program(episodeCount: number): Program {
    const steps = [...this.shortenRetention(), ...this.submitRoot()];
    for (let left = episodeCount; left > 0; left -= 1) steps.push(this.wait(), ...this.episode());
    steps.push({ type: 'trespass' });
    return { steps, cleanup: this.pick(['removal', 'expiry']) };
  }

  private episode(): Step[] {
    const episodes: [weight: number, generate: () => Step[]][] = [
      [5, () => this.submitRoot()],
      [2, () => this.shareChild()],
      [2, () => this.takeChildId()],
      [5, () => this.change(this.anyRoot())],
      [3, () => this.change(this.pick(descendantsOf(this.anyRoot())))],
      [1, () => this.shortenRetention()],
      [2, () => [{ type: 'trespass' }]],
      [2, () => [{ type: 'killWorker', at: this.random.int(WORKER_COUNT) }]],
      [2, () => [{ type: 'killLeader' }]],
    ];
    return this.pick(episodes.flatMap(([weight, generate]) => Array.from({ length: weight }, () => generate)))();
  }

  /** Without the removal, the submit is a duplicate unless the earlier root has expired. */
  private submitRoot(job = this.planRoot(this.pick(ROOTS))): Step[] {
    const submit: Step = { type: 'submit', tenant: this.tenantFor(job), job };
    return this.random.chance(0.85) ? [{ type: 'remove', tenant: this.tenantFor(job), job }, submit] : [submit];
  }

  /** Two roots have a child in common, and one of them is then changed. */
  private shareChild(): Step[] {
    const planned = this.child(`shared${++this.count}`, 1);
    // It should usually still be running then.
    const child = { ...planned, input: { ...planned.input, ms: planned.input.ms + 3_000 } };
    this.shared = [child, ...this.shared.slice(0, 1)];
    const names = this.random.shuffle([...ROOTS]).slice(0, 2);
    const roots = names.map((name) => this.withChild(this.planRoot(name), child));
    return [...roots.flatMap((root) => this.submitRoot(root)), this.wait(), ...this.change(this.pick(roots))];
  }

  /** A client or another family uses the id of a child before its parent does, with the same input or another. */
  private takeChildId(): Step[] {
    const [name, otherName] = this.random.shuffle([...ROOTS]);
    const root = this.planRoot(name!);
    const child = this.pick(descendantsOf(root));
    const job = this.random.chance(0.5) ? child : { ...child, input: this.task([]) };
    const rival: Step[] = this.random.chance(0.6)
      ? [{ type: 'submit', tenant: this.pick(['ann', 'bob']), job }]
      : this.submitRoot(this.withChild(this.planRoot(otherName!), job));
    return [...rival, this.wait(), ...this.submitRoot(root)];
  }

  private change(job: PlannedJob): Step[] {
    const tenant = this.tenantFor(job);
    const type = this.pick(['cancel', 'retry', 'remove']);
    const steps: Step[] = [{ type, tenant, job }];
    if (type === 'cancel' && this.random.chance(0.5)) steps.push(this.wait(), { type: 'retry', tenant, job });
    if (type === 'remove' && this.random.chance(0.5)) {
      steps.push({ type: 'submit', tenant, job: { ...job, input: { ...job.input, label: this.label() } } });
    }
    return steps;
  }

  private shortenRetention(): Step[] {
    const tenant = this.pick(['ann', 'bob']);
    const methods = METHODS.filter(() => this.random.chance(0.7));
    return methods.map((method) => {
      const retention = this.pick([{ keepMs: KEEP_MS }, { keepCount: 1 }]);
      return { type: 'configure', tenant, method, retention };
    });
  }

  private wait(): Step {
    return { type: 'wait', ms: this.random.int(this.pick([5, 500, 500, 3_000, 3_000, 40_000])) };
  }

  /** A new family, or a correction of the previous one with this id. */
  private planRoot(name: JobName): PlannedJob {
    const previous = this.roots.get(name.id);
    const task =
      previous !== undefined && this.random.chance(0.7)
        ? this.corrected(previous.input)
        : this.task(this.children(name.id, 2));
    const root = { ...name, input: task };
    this.roots.set(name.id, root);
    return root;
  }

  /** The children keep their ids, and some keep their input. */
  private corrected({ children }: Task): Task {
    return this.task(
      children.map((child) => {
        const isChanged = this.random.chance(child.id.startsWith('shared') ? 0.1 : 0.5);
        return isChanged ? { ...child, input: this.corrected(child.input) } : child;
      }),
    );
  }

  private withChild(parent: PlannedJob, child: PlannedJob): PlannedJob {
    const children = [...parent.input.children.filter(({ id }) => id !== child.id), child];
    return { ...parent, input: { ...parent.input, label: this.label(), children } };
  }

  private children(parentId: string, levelsBelow: number): PlannedJob[] {
    const own = Array.from({ length: 1 + this.random.int(3) }, (_, at) => this.child(`${parentId}/${at}`, levelsBelow));
    return [...own, ...this.shared.filter(() => this.random.chance(0.15))];
  }

  private child(id: string, levelsBelow: number): PlannedJob {
    const isParent = levelsBelow > 0 && this.random.chance(0.35);
    const [once, safe] = isPrivate({ id }) ? (['ownOnce', 'ownSafe'] as const) : (['once', 'safe'] as const);
    const method = this.random.chance(isParent ? 0.2 : 0.6) ? once : safe;
    return { method, id, input: this.task(isParent ? this.children(id, levelsBelow - 1) : []) };
  }

  private task(children: readonly PlannedJob[]): Task {
    const { random } = this;
    const fails = random.chance(children.length > 0 ? 0.3 : 0.05);
    return {
      label: this.label(),
      children,
      ms: random.int(this.pick([10, 10, 1_000, 1_000, 5_000, 45_000])),
      failure: fails ? this.pick(['transient', 'transient', 'final']) : undefined,
      failsFast: random.chance(0.5),
      padding: ' '.repeat(random.chance(0.2) ? 600 : 0),
    };
  }

  private label(): string {
    return `t${++this.count}`;
  }

  private anyRoot(): PlannedJob {
    return this.pick([...this.roots.values()]);
  }

  private tenantFor(job: JobName): Tenant {
    return isPrivate(job) ? 'ann' : this.pick(['ann', 'bob']);
  }

  private pick<const T>(items: readonly T[]): T {
    return items[this.random.int(items.length)] as T;
  }
}

function descendantsOf({ input }: PlannedJob): PlannedJob[] {
  return input.children.flatMap((child) => [child, ...descendantsOf(child)]);
}
