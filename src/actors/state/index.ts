export { Draft } from './draft.js';
export { rejectChange } from './plain-data.js';
export { Snapshot } from './snapshot.js';
