blank_issues_enabled: true
contact_links:
  - name: Vulnerability
    url: https://github.com/reprosign/reprosign/blob/main/SECURITY.md
    about: Report a vulnerability privately, not in an issue.
  - name: Help with a fault
    url: https://github.com/reprosign/reprosign/blob/main/docs/operate/runbook.md
    about: The runbook lists the usual faults, and the commands that end them.
