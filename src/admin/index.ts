export {
  askDirectors,
  directorFor,
  GRACE_MS,
  type GroupView,
  groupViews,
  isForeign,
  noDirectorAnswered,
  reportsByGroup,
  type Survey,
} from './ask-directors.js';
export type { DirectorCaller } from './cluster-admin.js';
export { type AdminOptions, ClusterAdmin, type MembershipChange } from './cluster-admin.js';
export {
  type BackupStatus,
  type ClusterEvent,
  type ClusterMember,
  ClusterService,
  type ClusterStatus,
  clusterMismatch,
  type GroupMember,
  type GroupStatus,
  type MetadataStatus,
  publicEvents,
  publicStatus,
  type QueueStatus,
  type WaitingGroup,
  type WorkerRestart,
} from './cluster-service.js';
export { certificateAdvice } from './diagnosis/certificates.js';
export { type Diagnosis, diagnose, type Observation } from './diagnosis/diagnose.js';
export { isStarved, partitionedPairs } from './diagnosis/nodes.js';
export { ABSENCE_TYPES, eventsAbout } from './diagnosis/onset.js';
export {
  formatProblem,
  formatSize,
  formatVerdict,
  type Problem,
  plural,
  summarizeProblems,
  type Warning,
  whatAndWhen,
} from './diagnosis/problem.js';
export { FREE_SPACE } from './diagnosis/storage.js';
export { type DirectorAnswer, DirectorClient, type NodeAnswer, type NodeReport } from './director-client.js';
export {
  type AdmissionReply,
  type AdmissionRequest,
  DirectorService,
  decodeAdmissionReply,
  decodeIntroductionReply,
  decodeMembershipReply,
  type Introduction,
  type IntroductionReply,
  type MembershipAction,
  type MembershipReply,
  type MembershipRequest,
} from './director-service.js';
export { groupBy } from './group-by.js';
export { sampleOfNodes } from './many-nodes.js';
export { isSilence, type Reach, reachAll, reasonForSilence } from './reach.js';
export { fallbacksOf, formatTransports, transportName } from './transports.js';
