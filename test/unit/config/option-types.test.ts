import { Cluster, ClusterClient, Director, defineService, implement, unary, Worker } from '../../../src/index.js';
import { serviceClient } from '../../../src/rpc/index.js';
import { rejects } from '../../support/rejects.js';

describe('a mistake of a JavaScript caller', () => {
  const tls = { ca: '', cert: '', key: '' };
  const Jobs = defineService('jobs', { run: unary() });
  const [client, worker] = [
    { directors: '127.0.0.1:1', tls },
    { join: '127.0.0.1:1', tls, services: [] },
  ];
  const director = { listen: '127.0.0.1:0', tls };
  const mistakes: [(...args: never[]) => unknown, unknown[], RegExp][] = [
    [ClusterClient.connect, ['127.0.0.1:1'], /must be an object, \{ directors, tls \}, not String/],
    [ClusterClient.connect, [{ tls }], /directors is missing/],
    [ClusterClient.connect, [{ tls, directors: { host: 'a', port: 1 } }], /'HOST:PORT'.*not \{ host, port \}/],
    [ClusterClient.connect, [{ tls, directors: [7401] }], /not \[Number\]/],
    [ClusterClient.connect, [{ ...client, tls: Promise.resolve(tls) }], /tls must be.*add await/],
    [ClusterClient.connect, [{ ...client, logger: true }], /logger must be/],
    [Worker.start, [], /must be an object/],
    [Worker.start, [{ ...worker, http: 8080 }], /http must be/],
    [Worker.start, [{ ...worker, interceptors: () => 1 }], /interceptors must be a list/],
    [Director.start, [{ ...director, operators: 'ann' }], /operators must be a list/],
    [Director.start, [{ ...director, services: [Jobs] }], /results of implement/],
    [Cluster.local, [{ services: [], tags: { gpu: 'yes' } }], /tags must be a function/],
    [Cluster.local, [{ services: [], workers: 'many' }], /workers must be a number/],
    [Reflect.construct, [ClusterClient, [client]], /await ClusterClient.connect/],
    [Reflect.construct, [Worker, [worker]], /await Worker.start/],
    [Reflect.construct, [Director, [director]], /await Director.start/],
    [defineService, ['jobs'], /needs its methods/],
    [defineService, ['jobs', { run: unary }], /jobs.run must be the result of unary\(\)/],
    [defineService, ['jobs', { run: unary({ input: String as never }) }], /input of jobs.run is not a Standard Schema/],
    [implement, [Jobs], /no handler for run/],
    [implement, ['jobs', {}], /implement needs the result of defineService/],
    [serviceClient, ['jobs'], /service needs the result of defineService/],
  ];

  for (const [call, args, message] of mistakes) {
    it(`is reported as ${message}`, () => rejects((async () => Reflect.apply(call, undefined, args))(), message));
  }
});
