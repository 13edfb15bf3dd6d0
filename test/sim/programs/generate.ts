import type { Prng } from '../../../src/base/index.js';
import {
  ACTOR_KINDS,
  ENDINGS,
  fullName,
  isUpload,
  type MethodPlan,
  type Program,
  type Script,
  SERVICE_KINDS,
  type ServicePlan,
} from './program.js';
import { withAccidents } from './secrets.js';

/** Generates a program. Each property of a method or a call is drawn independently, so all combinations occur. */
export function generateProgram(random: Prng): Program {
  const services = SERVICE_NAMES.map((name) => drawService(random, name));
  const methods = services.flatMap((service) => service.methods);
  // Workers need the permission to call the actors that they serve.
  const deniable = services.flatMap((service) => (service.isActor ? [] : service.methods));
  const deny = (among: readonly MethodPlan[]): string[] => among.filter(() => random.chance(0.08)).map(fullName);
  return {
    services,
    workers: drawWorkers(random),
    denied: { red: deny(methods), blue: deny(methods), workers: deny(deniable) },
    scripts: withAccidents(Array.from({ length: SCRIPTS }, () => drawScript(random, services, 0))),
  };
}

export function pick<T>(random: Prng, among: readonly T[]): T {
  return among[random.int(among.length)] as T;
}

function drawService(random: Prng, service: string): ServicePlan {
  const isActor = random.chance(0.25);
  const methods = METHOD_NAMES.map((name): MethodPlan => {
    const kind = isActor ? pick(random, ACTOR_KINDS) : pick(random, SERVICE_KINDS);
    const uploads = random.fork(`upload ${service}.${name}`);
    return {
      service,
      name,
      kind,
      isIdempotent: random.chance(0.3),
      hasSchema: random.chance(0.5),
      concurrency: !isActor && random.chance(0.35) ? 1 + random.int(3) : undefined,
      failsTogether: kind === 'batched' && random.chance(0.5),
      hasRequest: isUpload({ kind }) && uploads.chance(0.5),
      isBuffered: kind === 'clientStream' && uploads.chance(0.5),
      isReopenable: isUpload({ kind }) && uploads.chance(0.6),
    };
  });
  return { name: service, isActor, methods };
}

/** The first worker has all services, so that each is served. */
function drawWorkers(random: Prng): string[][] {
  const count = pick(random, [1, 2, 2, 2, 3, 3]);
  return Array.from({ length: count }, (_, at) => SERVICE_NAMES.filter(() => at === 0 || random.chance(0.85)));
}

/** @param services those that the caller may use without a risk of deadlock */
function drawScript(random: Prng, services: readonly ServicePlan[], depth: number): Script {
  const at = Math.floor(random.float() ** 2 * services.length);
  const method = pick(random, (services[at] as ServicePlan).methods);
  const later = services.slice(at + 1);
  const ending = random.chance(0.6) ? 'succeeds' : pick(random, ENDINGS);
  const mayNest = later.length > 0 && depth < DEPTH_MAX && ending !== 'hangs';
  const inputs = isUpload(method) ? [1, 2, 3].slice(random.int(4)) : [1];
  if (method.hasSchema && inputs.length > 0 && random.chance(0.15)) inputs[random.int(inputs.length)] = -1;
  return {
    method,
    key: pick(random, ['a', 'b', 'c']),
    waitsForReady: random.chance(0.25),
    prefersGateway: depth === 0 && method.kind !== 'bidiStream' && random.chance(0.4),
    inputs,
    pauseMs: random.chance(0.4) ? 0 : 1 + random.int(30),
    workMs: Math.round(random.float() ** 3 * 200),
    writes: random.chance(0.2),
    nested: Array.from({ length: mayNest ? pick(random, [0, 1, 1, 1, 2]) : 0 }, () =>
      drawScript(random, later, depth + 1),
    ),
    catches: random.chance(0.25),
    ending,
    isRetryable: random.chance(0.6),
  };
}

const SERVICE_NAMES = ['alpha', 'beta', 'gamma', 'delta'];
const METHOD_NAMES = ['one', 'two', 'three'];
const SCRIPTS = 12;
/** How many levels of nested calls a tenant's call may cause. */
const DEPTH_MAX = 3;
