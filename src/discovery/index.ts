export { Directors, type DirectorsDependencies } from './directors.js';
export { anyDirectorAt, type DirectorCall, type KnownDirector } from './known-director.js';
export type { LeaderRoute } from './leader-route.js';
