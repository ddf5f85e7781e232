a: &a {b: [1, "2"]}
c: &c
  <<: *a
  d: |
    text
---
- &e [x]
- - *e
