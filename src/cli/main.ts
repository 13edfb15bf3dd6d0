#!/usr/bin/env node
// Scripts and health checks ask for the version, so that answer loads neither the commands nor the library.
if (process.argv.length === 3 && process.argv[2] === '--version') {
  const { VERSION } = await import('../node/version.js');
  console.log(VERSION);
} else {
  const { runProcess } = await import('./run.js');
  await runProcess();
}
