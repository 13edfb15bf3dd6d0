import { type StepPlan, StepRecord, type StepResult } from '../../../src/cli/load/index.js';
import type { OverloadDeployment } from './deployment.js';

export interface Step {
  /** Of all tenants together. */
  readonly total: StepResult;
  readonly light?: LightTenant;
}

export interface LightTenant {
  /** Includes the warm-up and the recovery, because the tenant must not lose a call when the overload begins or ends. */
  readonly successPercent: number;
  readonly latencyMs: StepResult['latencyMs'];
}

type Target = Pick<OverloadDeployment, 'offer'>;

/** Offers the load of one step. */
export async function runStep(target: Target, plan: StepPlan): Promise<Step> {
  const total = new StepRecord(plan);
  for (const call of await target.offer({ phases: total.phases, timeoutMs: plan.timeoutMs })) total.add(call);
  return { total: total.result() };
}

/** Like {@link runStep}, but a light tenant makes calls at a constant rate, and a heavy tenant makes all the others. */
export async function runTenantsStep(target: Target, plan: StepPlan, lightPerSecond: number): Promise<Step> {
  const { timeoutMs } = plan;
  const total = new StepRecord(plan);
  const lightPhases = total.phases.map((phase) => ({ ...phase, ratePerSecond: lightPerSecond }));
  const heavyPhases = total.phases.map((phase) => ({ ...phase, ratePerSecond: phase.ratePerSecond - lightPerSecond }));
  const [lightCalls, heavyCalls] = await Promise.all([
    target.offer({ tenant: 'light', phases: lightPhases, timeoutMs }),
    target.offer({ tenant: 'heavy', phases: heavyPhases, timeoutMs }),
  ]);
  for (const call of [...lightCalls, ...heavyCalls]) total.add(call);

  const light = new StepRecord(plan);
  for (const call of lightCalls) light.add(call);
  const successes = lightCalls.filter(
    ({ outcome, dueMs, endMs }) => outcome === 'successful' && endMs - dueMs <= timeoutMs,
  );
  return {
    total: total.result(),
    light: { successPercent: (100 * successes.length) / lightCalls.length, latencyMs: light.result().latencyMs },
  };
}
