/** The sides that measure calls and streams, directly or through an HTTP front. */
import { CertificateFiles } from '../../harness/certificates.js';
import type { LoadResult } from '../../harness/load.js';
import { ActorCluster } from '../actors/cluster.js';
import { Deployment } from '../application/deployment.js';
import type { EchoPayload, StreamPayload } from '../application/node-process.js';
import type { Extras } from '../application/stack.js';
import { type Side, Testbed } from './testbed.js';

/** A system of the application suite, with two workers. */
export function deployed(system: string, extras: Extras = {}): Testbed<Deployment> {
  return new Testbed(async (cleanup, { entries }) => {
    const certificates = cleanup.adopt(new CertificateFiles(), (files) => files.remove());
    const deployment = new Deployment([system, ...Object.keys(extras)].join('-'), system, entries, extras);
    cleanup.defer(() => deployment.stop());
    await deployment.start(certificates, 2);
    return deployment;
  });
}

export type EchoLoad = EchoPayload & { readonly callers: number };

export function echoes(testbed: Testbed<Deployment>, load: EchoLoad): Side {
  return testbed.side(async (deployment, { warmupMs, measureMs }) => {
    await deployment.checkEcho(load);
    await deployment.run(load, warmupMs);
    const { calls, elapsedMs, servingCpuUs } = await deployment.run(load, measureMs);
    return { opsPerS: (1_000 * calls) / elapsedMs, servingCpuUs: servingCpuUs / calls };
  });
}

/** One stream at a time. */
export function streams(testbed: Testbed<Deployment>, { stream, count }: StreamPayload): Side {
  return testbed.side(async (deployment, { warmupMs, measureMs, smoke }) => {
    const load = { stream, count: smoke ? count / 100 : count, callers: 1 };
    await deployment.run(load, warmupMs);
    const { calls, elapsedMs } = await deployment.run(load, measureMs);
    const perSecond = (1_000 * calls * load.count) / elapsedMs;
    return stream === 'upload' || stream === 'download' ? { throughput: perSecond / 1e6 } : { messagesPerS: perSecond };
  });
}

/** 200 streams of 30 tokens per second. */
export function pacedTokens(testbed: Testbed<Deployment>): Side {
  return testbed.side(async (deployment, { warmupMs, measureMs, smoke }) => {
    const load = { streams: smoke ? 10 : 200, tokensPerSecond: 30 };
    const { calls, servingCpuUs } = await deployment.streamTokens(load, warmupMs, measureMs);
    return { servingCpuUs: servingCpuUs / calls };
  });
}

const ACTORS = new Testbed(async (cleanup) => {
  const cluster = cleanup.adopt(new ActorCluster(), (started) => started.stop());
  await cluster.start();
  return cluster.client;
});

/** A load of the actors suite, whose client runs it for this request. */
export function actorLoad(request: 'load' | 'echo', load: object): Side {
  return ACTORS.side(async (client, { warmupMs, measureMs }) => {
    const { calls, elapsedMs } = await client.request<LoadResult>(request, { ...load, warmupMs, measureMs });
    return { opsPerS: (1_000 * calls) / elapsedMs };
  });
}
