/** The services, names and tags of the workers in the fleet suite. They determine the size of a registry record. */
import { Prng } from '../../../src/base/index.js';
import { defineService, type Implementation, implement, unary } from '../../../src/index.js';

/** The id in the certificate that all workers share. */
export const WORKER_CERTIFICATE = 'media';
/** The id in the certificate that all clients share. */
export const CLIENT_CERTIFICATE = 'web';
export const ZONES = ['eu-west-1a', 'eu-west-1b', 'eu-west-1c'] as const;

/** The input of each method is the duration of its work in milliseconds. None is idempotent. */
const method = unary<number, void>();

/** The service that the clients call. */
export const Thumbnails = defineService('thumbnails', {
  resize: method,
  render: unary<number, void>({ concurrency: 1 }),
  crop: method,
  rotate: method,
  convertFormat: method,
  addWatermark: method,
  readMetadata: method,
  stripMetadata: method,
  detectFaces: method,
  dominantColours: method,
});

/** A service that no client calls. */
const Videos = defineService('videos', {
  transcode: method,
  probe: method,
  trim: method,
  concatenate: method,
  extractAudio: method,
  extractFrame: method,
  addSubtitles: method,
  normaliseLoudness: method,
  detectScenes: method,
  packageSegments: method,
});

/** A worker, as a pod of a Kubernetes deployment. */
export interface Pod {
  readonly id: string;
  readonly service: 'thumbnails' | 'videos';
  readonly tags: Readonly<Record<string, string>>;
}

/** Names a pod as Kubernetes does: the deployment, the hash of its template, and a suffix. */
export function podOf(service: Pod['service'], index: number, version = 1): Pod {
  const template = Buffer.from(new Prng(`${service}/${version}`).bytes(5)).toString('hex');
  // The multiplier is coprime with 36, so the suffixes look random but never collide.
  const suffix = (((index + version) * 37_370_153) % 36 ** 5).toString(36).padStart(5, '0');
  const tags = { zone: ZONES[index % ZONES.length] as string, version: `1.${version}.0` };
  return { id: `${WORKER_CERTIFICATE}-${service}-${template}-${suffix}`, service, tags };
}

export type Work = (durationMs: number) => Promise<void>;

/** Implements every method of the pod's service with `work`. */
export function servicesOf(pod: Pod, work: Work): Implementation[] {
  const handlersOf = <Name extends string>(methods: Record<Name, unknown>) =>
    Object.fromEntries(Object.keys(methods).map((name) => [name, work])) as Record<Name, Work>;
  if (pod.service === 'videos') return [implement(Videos, handlersOf(Videos.methods))];
  return [implement(Thumbnails, handlersOf(Thumbnails.methods))];
}
