import { expect } from 'chai';
import { AccessService } from '../../../src/access/service.js';
import { ClusterService } from '../../../src/admin/cluster-service.js';
import { DirectorService } from '../../../src/admin/director-service.js';
import { GossipService } from '../../../src/gossip/service.js';
import { MetadataService } from '../../../src/metadata/service.js';
import { NodeService } from '../../../src/node/service.js';
import { RaftService } from '../../../src/raft/network/service.js';
import { RegistryService } from '../../../src/registry/service.js';
import { SlotService } from '../../../src/rpc/slot-service.js';
import { readProjectFile } from './project-root.js';

const page = readProjectFile('book/src/reference/wire-protocol.md');
const DOCUMENTED = [ClusterService, NodeService, SlotService, MetadataService];
/** The page leaves these services to their definitions, except for the methods that a client needs. */
const REFERENCED = [
  [RegistryService, ['watch', 'ready', 'report']],
  [AccessService, ['watch']],
  [DirectorService, []],
  [RaftService, []],
  [GossipService, []],
] as const;

describe('the wire protocol page about services', () => {
  const unnamed = (service: string, methods: readonly string[]): string[] =>
    methods.filter((method) => !page.includes(`\`${service}.${method}\``));

  for (const { name, methods } of DOCUMENTED) {
    it(`names every method of ${name}`, () => {
      expect(unnamed(name, Object.keys(methods))).to.deep.equal([]);
    });
  }

  for (const [{ name, methods }, forClients] of REFERENCED) {
    it(`names the file that defines ${name}, and its methods for clients`, () => {
      const row = page.split('\n').find((line) => line.startsWith(`| \`${name}\` |`)) ?? '';
      const [, file = ''] = /`(src\/\S+)`/.exec(row) ?? [];
      expect(readProjectFile(file)).to.include(`defineService('${name}'`);
      expect(Object.keys(methods)).to.include.members([...forClients]);
      expect(unnamed(name, forClients)).to.deep.equal([]);
    });
  }
});
