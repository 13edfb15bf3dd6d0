# The steps of `.ci/run`. `.ci/step` provides `check`, `run_tests`, `tools`, `take_seed`, `take_sample` and `fail`.
# shellcheck shell=bash disable=SC2034,SC2154

CHAOS='chaos-matrixai chaos-tcp chaos-addon chaos-mixed chaos-fallback'
INCIDENTS=('wipe-first,path' 'restore,reuse' 'recover,wipe')
OUTAGES='outages-matrixai outages-tcp outages-addon'

QUICK='types lint surface test'
DEFAULT="install $QUICK scripts book simulations slow demo engine transports application"
ONLY_FULL="mutants seeds fuzz examples fallback $CHAOS $OUTAGES addon long"

# Each step is in one of these three lists, in the order in which they start. The others need the preparation to pass.
PREPARATION='install build'
# Steps with sockets and processes depend on timing, so they run one at a time. So do the quick checks, to report early.
FOREGROUND="types lint surface test slow demo engine transports application examples fallback $CHAOS $OUTAGES addon long benches portable"
# Deterministic steps run meanwhile, at the lowest priority. They must not write to `dist` or read `lib`.
BACKGROUND='scripts book simulations mutants seeds fuzz'
STEPS="$PREPARATION $FOREGROUND $BACKGROUND"

RUNNER=(node dist/test/runner/main.js)
HTTP_AND_POOL_TESTS=(test/integration/{http,worker}/*.slow.ts test/integration/http/*.test.ts)
# An installation that builds nothing runs on @matrixai/quic, but `auto` would prefer an addon that this checkout has built.
DEFAULT_ENGINE=(--engine matrixai)

usage() {
  cat <<END
usage: .ci/run [--resume] [--list] [STEP...]

Without a step, it runs these:

  install      npm ci and a clean build; added to the other steps if node_modules is missing
  build        brings dist and lib up to date; added to every run
  types        the type check
  lint         style, layers and purity of the TypeScript and JavaScript
  scripts      actionlint, shellcheck, ruff and gofmt on the workflows and the code in other languages
  surface      checks that the names which the docs of the latest release show still exist
  book         builds the book with mdBook and checks its links
  test         npm test, on @matrixai/quic
  simulations  the simulations and unit tests of the slow tier
  slow         the socket tests of the slow tier, with etcd, h2spec, Chromium and strace
  demo         npm run demo
  engine       rustfmt, clippy, npm run build:engine and npm run test:engine; omitted without Rust
  transports   a chaos run with a kill, a pause and an outage, on @matrixai/quic and over TCP
  application  all features through a deploy and short outages, behind nginx; omitted without root

The release gate adds these, and needs root and Rust:

  mutants      the simulations and unit tests of the full tier, most of which prove that a check can fail
  seeds        simulations and the property-based unit tests from a new seed
  fuzz         gives the decoders random inputs from a new seed
  examples     the examples of the latest release and their tests, against the current package
  fallback     the demo without native addons, and so over TCP
  long         the socket tests of the full tier: attacks, the soak test, networks, upgrades, installations from git, Next.js
  chaos        all faults from a new seed: $CHAOS
  addon        networks, HTTP, pools, attacks, the workload and the package on the addon
  outages      the application test with outages of 70 s: $OUTAGES

Other selections:

  quick        $QUICK
  full         the release gate: all steps above
  benches      the smoke tests of the benchmarks
  portable     the part of npm test that needs neither the QUIC library nor a particular operating system

--resume skips the steps that have passed with the same files and Node.js version. The others keep their seeds.
--list prints the selected steps, except install and build, and runs nothing.
SEED=N sets the new seed. It also picks a way to install, and each transport's outages.
MATRIX=whole runs all of those, as the nightly workflow does.

Steps install the programs that they need with .ci/tool, which uses Go, Python, micromamba and apt (as root, or with sudo).
When a step has run for 60 minutes, or STEP_SECONDS_MAX seconds, its current command is killed.
END
}

step_install() {
  rm -rf dist # What another commit left there must not run.
  check npm ci
}

step_build() { check npm run build:package; }

step_types() { check npm run typecheck; }

step_lint() { check npm run lint; }

step_scripts() {
  tools shellcheck && check "$SHELLCHECK" .ci/{run,step,tool} .ci/*.sh
  tools actionlint && check "$ACTIONLINT" -shellcheck "${SHELLCHECK:-}" .github/workflows/*.yml
  tools ruff && check "$RUFF" check --no-cache --target-version py315 --select B,E4,E7,E9,F,UP examples
  check is_go_formatted
}

step_surface() { check npm run surface; }

step_book() { tools mdbook && check npm run book; }

step_test() {
  tools promtool
  FLOTILLA_ENGINE=matrixai run_tests npm test
}

step_simulations() { run_tests "${RUNNER[@]}" --tier slow --only deterministic; }

step_slow() {
  tools system promtool h2spec etcd chromium strace
  run_tests "${RUNNER[@]}" "${DEFAULT_ENGINE[@]}" --tier slow --only sockets
}

step_demo() { FLOTILLA_ENGINE=matrixai check npm run demo; }

step_engine() {
  if ! has_rust; then
    echo 'Rust is not installed, so the addon is neither built nor tested.'
    return
  fi
  local crate=(--manifest-path src/engine/Cargo.toml)
  check cargo fmt "${crate[@]}" --check
  check rustfmt --edition 2024 --check benches/peers/rpcnet/src/main.rs
  build_addon || return
  check cargo clippy "${crate[@]}" --release --locked -- -D warnings
  run_tests npm run test:engine
}

step_transports() {
  local transport
  for transport in matrixai tcp; do
    chaos "$transport" --seed ci --minutes 0.25 --faults kill,pause,outage
  done
}

step_application() {
  if [ "$(id -u)" -ne 0 ]; then
    echo 'Only root can create network namespaces, so the application test does not run.'
    return
  fi
  application matrixai --events deploy,kill,cut-worker,no-directors --outage 7 --directors 1
}

step_mutants() {
  tools promtool
  run_tests "${RUNNER[@]}" --tier full --only deterministic
}

step_seeds() {
  local kind properties
  take_seed
  for kind in groups:150 clusters:30 disasters:10 actors:15 partitions:15 families:15 tenants:20 programs:15; do
    check node dist/test/sim/main.js "${kind%:*}" --seeds "${kind#*:}" --first "$seed"
  done
  # With tighter quotas, some clusters need slightly too long; see book/src/internals/testing.md.
  check node dist/test/sim/main.js recovery --seeds 10 --first "$seed" --with headroom=3
  FIRST=$seed QUEUE_SEEDS=40 SCHEDULE_SEEDS=5 JOB_SEEDS=8 \
    run_tests "${RUNNER[@]}" --grep 'for seed' test/sim/{jobs,queue,schedule}/invariants.full.ts
  tools promtool
  read -ra properties < <(grep -rl --include='*.'{test,slow,full}.ts "from 'fast-check'" test/{sim,unit} | xargs)
  PROPERTY_SEED=$seed run_tests "${RUNNER[@]}" "${properties[@]}"
}

step_fuzz() {
  take_seed
  check node dist/test/fuzz/main.js --seed "$seed" --runs 20000
}

step_examples() {
  tools system python chromium embeddings
  FLOTILLA_ENGINE=matrixai run_tests node dist/test/compat/examples.js
}

step_fallback() { NODE_OPTIONS=--no-addons check node --no-addons dist/examples/demo/main.js; }

step_long() {
  tools system promtool python etcd kube-apiserver chromium embeddings
  take_sample
  SEED=$seed run_tests "${RUNNER[@]}" "${DEFAULT_ENGINE[@]}" --tier full --only sockets
}

step_chaos() {
  local each turn
  take_seed
  # Each transport gets another schedule, and the next pair of incidents.
  turn=$seed
  for each in $CHAOS; do
    if [ "$each" = "chaos-$1" ]; then break; fi
    turn=$((turn + 1))
  done
  chaos "$1" --seed "$seed-$1" --minutes 0.5 --faults "storm,${INCIDENTS[turn % ${#INCIDENTS[@]}]}"
}

step_addon() {
  tools system promtool && build_addon || return
  run_tests "${RUNNER[@]}" --engine addon --tier slow test/integration/transport/quic "${HTTP_AND_POOL_TESTS[@]}" \
    test/process/package/*.engine.ts test/process/network/{fallback,paths}.full.ts test/integration/transport/quic/certificate-forms.full.ts
  run_tests "${RUNNER[@]}" --engine addon --grep @engine test/process/attack/attacks.full.ts
  take_sample
  SEED=$seed run_tests "${RUNNER[@]}" --engine addon test/integration/transport/quic/gigabytes.full.ts
  SEED=$seed run_tests "${RUNNER[@]}" --engine addon --grep 'over QUIC' test/process/workload/variants.full.ts
}

step_outages() {
  local outages=(cut-worker no-directors cut-clients no-workers) chosen
  if is_whole_matrix; then
    application "$1"
    return
  fi
  # Each outage takes 70 s, so it runs on one transport, which the seed picks. The default transport gets two.
  take_seed
  case $1 in
    matrixai) chosen=${outages[seed % 2]},${outages[seed % 2 + 2]} ;;
    tcp) chosen=${outages[(seed + 1) % 4]} ;;
    addon) chosen=${outages[(seed + 3) % 4]} ;;
  esac
  application "$1" --events "deploy,kill,$chosen,deploy-gateways"
}

step_benches() {
  tools system etcd redis nats
  run_tests "${RUNNER[@]}" "${DEFAULT_ENGINE[@]}" --tier smoke --jobs 2
}

step_portable() { run_tests "${RUNNER[@]}" test/sim test/unit/{access,gossip,metadata,raft,registry,rpc}; }

# chaos TRANSPORT FLAG...
chaos() { prepare_transport "$1" && check node dist/test/process/chaos/main.js --transport "$@"; }

# application TRANSPORT FLAG...
application() {
  tools system nginx chromium && prepare_transport "$1" || return
  check node dist/test/process/application/main.js --transport "$@"
}

prepare_transport() {
  if contains 'addon mixed' "$1"; then build_addon; fi
}

# Builds the addon, once in a run.
build_addon() {
  export CARGO_TARGET_DIR=${CARGO_TARGET_DIR:-${XDG_CACHE_HOME:-~/.cache}/flotilla/engine}
  [ ! -f "$RESULTS/addon-built" ] || return 0
  has_rust || fail 'building the addon FAILED: install Rust' || return
  tools boringssl && check npm run build:engine && touch "$RESULTS/addon-built"
}

has_rust() { command -v cargo >/dev/null; }

is_go_formatted() {
  local differences
  differences=$(gofmt -d test benches) && [ -z "$differences" ] && return
  printf '%s\n' "$differences"
  return 1
}
