/** What a generated program with families of jobs consists of. */
import { defineService, unary } from '../../../src/index.js';

/** Both tenants share the jobs of the first three methods. The others are for the private roots and their own descendants. */
export const Family = defineService('family', {
  report: unary<Task, string>({ idempotent: true, shared: true }),
  safe: unary<Task, string>({ idempotent: true, shared: true }),
  once: unary<Task, string>({ shared: true }),
  payroll: unary<Task, string>({ idempotent: true }),
  ownSafe: unary<Task, string>({ idempotent: true }),
  ownOnce: unary<Task, string>(),
});

export type Method = keyof typeof Family.methods;
export const METHODS = Object.keys(Family.methods) as Method[];

export const TENANTS = {
  ann: ['call:*', 'configure:*'],
  bob: ['call:*', 'configure:family.report', 'configure:family.safe', 'configure:family.once'],
};
export type Tenant = keyof typeof TENANTS;

export interface JobName {
  readonly method: Method;
  readonly id: string;
}

export interface PlannedJob extends JobName {
  readonly input: Task;
}

/** A job's input. The handler submits the children, works for `ms`, reads their results, and works for `ms` again. */
export interface Task {
  /** Two tasks are identical if their labels are. */
  readonly label: string;
  readonly children: readonly PlannedJob[];
  readonly ms: number;
  /** The first run of each submission ends with this kind of error. A transient one is retried after `BACKOFF_MS`. */
  readonly failure: 'transient' | 'final' | undefined;
  /** Whether the handler ends with the first child that fails, and leaves the others running. */
  readonly failsFast: boolean;
  /** A large input is stored under a separate key. */
  readonly padding: string;
}

export const KEEP_MS = 30_000;
/** Long enough for the children of the failed attempt to expire, if nothing keeps them. */
export const BACKOFF_MS = KEEP_MS + 5_000;

export type Change = 'cancel' | 'retry' | 'remove';
export type Retention = { readonly keepMs: number } | { readonly keepCount: number };

export type Step =
  | { readonly type: 'submit'; readonly tenant: Tenant; readonly job: PlannedJob }
  | { readonly type: Change; readonly tenant: Tenant; readonly job: JobName }
  | { readonly type: 'configure'; readonly tenant: Tenant; readonly method: Method; readonly retention: Retention }
  | { readonly type: 'wait'; readonly ms: number }
  | { readonly type: 'killWorker'; readonly at: number }
  | { readonly type: 'killLeader' }
  /** `bob` tries to read and change the children of the roots that he may not access. */
  | { readonly type: 'trespass' };

export interface Program {
  readonly steps: readonly Step[];
  /** How the remaining jobs are deleted at the end. */
  readonly cleanup: 'removal' | 'expiry';
}

export const WORKER_COUNT = 2;

/** The only correct result of a task. */
export function resultOf({ label, children }: Task): string {
  return `${label}(${children.map(({ input }) => resultOf(input))})`;
}

export function keyOf({ method, id }: JobName): string {
  return `${method} ${id}`;
}

/** Whether the id is that of a root which `bob` may not access, or is derived from one. */
export function isPrivate({ id }: Pick<JobName, 'id'>): boolean {
  return id.startsWith('private');
}

export function isIdempotent({ method }: JobName): boolean {
  return Family.methods[method].idempotent === true;
}

export function isRoot({ method }: JobName): boolean {
  return method === 'report' || method === 'payroll';
}
