# Names such as master-0, system:masters and on-a-master.md are not words.
extends: existence
message: "Write 'control-plane node' or 'node' instead of '%s'."
level: error
nonword: true
tokens:
  - (?<![\w/:.=<$-])(?<!Kublr\s)(?<!Kublr's\s)[Mm]asters?(?![\w/=>-]|\.\w)
