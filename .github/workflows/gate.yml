# The release gate: each step of `.ci/run full` is a job, so a failed one can be run again alone.
# The jobs run in parallel, so they have time for the whole matrix.
name: Gate

on:
  workflow_call:

permissions:
  contents: read

jobs:
  plan:
    runs-on: ubuntu-24.04
    outputs:
      steps: ${{ steps.plan.outputs.steps }}
      seed: ${{ steps.plan.outputs.seed }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # The seed is chosen here, so that a job that runs again gets the same one.
      - id: plan
        shell: bash
        run: |
          steps=$(.ci/run --list full | jq --raw-input --null-input --compact-output '[inputs]')
          echo "steps=$steps" >>"$GITHUB_OUTPUT"
          echo "seed=$(shuf -i 1-999999999 -n 1)" >>"$GITHUB_OUTPUT"

  step:
    name: ${{ matrix.step }}
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.plan.outputs.steps) }}
    uses: ./.github/workflows/linux.yml
    with:
      steps: ${{ matrix.step }}
      seed: ${{ needs.plan.outputs.seed }}
      matrix: whole
