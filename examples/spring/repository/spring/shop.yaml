pool:
  size: 20
  hosts: [db-1, db-2]
checkout:
  timeout: 5s
retries: 0
