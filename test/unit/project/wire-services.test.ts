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
const services = [
  ...[RegistryService, ClusterService, NodeService, SlotService, MetadataService],
  ...[DirectorService, AccessService, RaftService, GossipService],
];

describe('the wire protocol page about services', () => {
  for (const { name, methods } of services) {
    it(`has a row for every method of ${name}`, () => {
      // The page gives the full name, or only that of the method where a table is about one service.
      const section = page.slice(page.indexOf(`\`${name}`));
      const isNamed = (method: string): boolean =>
        section.includes(`\`${name}.${method}\``) || section.includes(`\n| \`${method}\` |`);
      expect(Object.keys(methods).filter((method) => !isNamed(method))).to.deep.equal([]);
    });
  }
});
