# actionlint checks this file (`.ci/run scripts`), but it has not run on GitHub yet.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  full:
    uses: ./.github/workflows/gate.yml

  benches:
    uses: ./.github/workflows/linux.yml
    with:
      steps: benches
