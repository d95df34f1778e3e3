# Dependabot proposes a new version only when it is a week old, so that others have had time to
# notice a malicious version. Security updates do not wait.
#
# Dependabot reads only files named go.mod, so it does not update tools/*.mod. That is a step in
# docs/develop/releasing.md.
version: 2
updates:
  - package-ecosystem: gomod
    directory: /
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
    groups:
      go-modules:
        update-types: [minor, patch]

  - package-ecosystem: github-actions
    directories:
      - /
      - /deploy/ci # the jobs that users copy
    schedule:
      interval: monthly
    cooldown:
      default-days: 7
    groups:
      actions:
        patterns: ["*"]
