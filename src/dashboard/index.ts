export { Dashboard } from './dashboard.js';
export { EventFeed } from './event-feed.js';
export type { EventView, MetadataAccess } from './snapshot.js';
export type { DashboardSource } from './source.js';
