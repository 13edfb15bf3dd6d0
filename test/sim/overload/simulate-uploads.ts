import { expect } from 'chai';
import { Prng } from '../../../src/base/index.js';
import { CAPACITY, SaturatedLink, UPLOAD_KINDS, type UploadCall, type UploadKind } from './saturated-link.js';

export interface UploadProgram {
  /** The kinds of the flood's calls. */
  readonly kinds: readonly UploadKind[];
  /** A multiple of the link's capacity. */
  readonly load: number;
  readonly workers: number;
}

/** Runs a generated flood of uploads with and without shedding, and checks the invariants. */
export async function simulateUploads(seed: number, given: Partial<UploadProgram> = {}): Promise<void> {
  const random = new Prng(seed);
  const program: UploadProgram = {
    kinds: random.shuffle([...UPLOAD_KINDS]).slice(random.int(UPLOAD_KINDS.length)),
    load: 2 + random.int(3),
    workers: 1 + random.int(2),
    ...given,
  };
  const about = (invariant: string): string => `${invariant} (seed ${seed}, ${JSON.stringify(program)})`;
  const { goodput, calls, light, bystanders } = await run(seed, program, true);
  expect(goodput, about('goodput holds')).to.be.above(0.85);
  const denied = calls.filter(({ error, hasRun }) => error?.maybeExecuted === false && hasRun);
  expect(denied, about('a shed call has not run')).to.deep.equal([]);
  const truncated = calls.filter((call) => !hasFailed(call) && call.receivedBytes !== call.bytes);
  expect(truncated, about('messages arrive once')).to.deep.equal([]);

  const control = await run(seed, program, false);
  expect(
    control.calls.map(({ error }) => error?.reason),
    about('the control sheds nothing'),
  ).not.to.include('OVERLOADED');
  // Short streams have priority over large unary calls, whatever their keys. Their own overload then begins late, and with timeouts.
  const hasTwoClasses = program.kinds.length > 1 && program.kinds.includes('unary');
  const isShedNeedlessly = ({ error }: UploadCall, index: number): boolean =>
    error?.reason === 'OVERLOADED' && !hasFailed(control.light[index]!);
  const lost = light.filter(hasTwoClasses ? isShedNeedlessly : hasFailed);
  expect(lost, about('a key below its share loses no call')).to.deep.equal([]);
  const viable = bystanders.filter((_, index) => !hasFailed(control.bystanders[index]!));
  expect(viable, about('the control has successes')).not.to.deep.equal([]);
  expect(viable.filter(hasFailed), about('what succeeds without shedding succeeds with it')).to.deep.equal([]);
}

async function run(seed: number, { kinds, load, workers }: UploadProgram, loadShedding: boolean) {
  const link = await SaturatedLink.start({ seed: `uploads ${seed}`, workers, loadShedding });
  const random = new Prng(`calls ${seed}`);
  const kindOf = (index: number): UploadKind => kinds[index % kinds.length]!;
  link.offer(load * CAPACITY, 6_000, (index) => link.call(kindOf(index)));
  await link.clock.advance(3_500);
  const light = link.offer(4, 2_000, (index) => link.call(kindOf(index), { fairnessKey: 'light' }));
  const bystanders = link.offer(8, 1_500, () => callAsBystander(link, random));
  const goodput = await link.goodputDuring(2_500);
  await link.failuresOf(link.calls);
  return { goodput, calls: link.calls, light, bystanders };
}

/** A stream with the flood's own key that is small, slow or patient. */
function callAsBystander(link: SaturatedLink, random: Prng): UploadCall {
  const kind = random.chance(0.5) ? 'clientStream' : 'bidiStream';
  switch (random.int(3)) {
    case 0:
      return link.call(kind, { bytes: 3 * random.int(6_000) });
    case 1:
      return link.call(kind, { bytes: 4_000, input: link.produce(4, 1_000, 20 + random.int(180)) });
    default:
      return link.call(kind, { timeoutMs: random.chance(0.5) ? 0 : 10_000 });
  }
}

function hasFailed({ error }: UploadCall): boolean {
  return error !== undefined;
}
