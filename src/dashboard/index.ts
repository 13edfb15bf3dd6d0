export { Dashboard, type DashboardOptions } from './dashboard.js';
export type { ChildrenQuery, JobReader, JobsQuery } from './job-requests.js';
export { reportHtml } from './report-html.js';
export type { ReportChart, ReportPage, ReportTable } from './report-page.js';
export type {
  EventType,
  JobAction,
  JobDetails,
  JobErrorView,
  JobSummary,
  JobsPage,
  JobValueView,
  JobWaitView,
  MetadataAccess,
  StoredWork,
} from './snapshot.js';
export type { DashboardSource } from './source.js';
