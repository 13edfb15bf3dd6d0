import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { ReportPage } from './report-page.js';

/** Returns a report as one HTML file with the dashboard's charts and styles. Its policy forbids any request. */
export function reportHtml(page: ReportPage): string {
  const [script, style] = ['report.js', 'page.css'].map((file) =>
    readFileSync(new URL(`./page/${file}`, import.meta.url), 'utf8'),
  ) as [string, string];
  const hash = (text: string): string => `'sha256-${createHash('sha256').update(text).digest('base64')}'`;
  // Without `<`, no text can end the element that holds the data.
  const data = JSON.stringify(page).replaceAll('<', '\\u003c');
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; script-src ${hash(script)}; style-src ${hash(style)}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Flotilla load test</title>
<style>${style}</style>
<script type="application/json" id="report">${data}</script>
<script type="module">${script}</script>
</head>
<body><noscript>This page needs JavaScript.</noscript></body>
</html>
`;
}
