# Questions and ideas need no form. For vulnerabilities GitHub itself links to SECURITY.md.
blank_issues_enabled: true
