# Terms that Kubernetes and etcd users would not search for. A pattern must not match ordinary technical English, so
# words that also have an ordinary use (order, end, tell, look) are listed only in phrases.
extends: substitution
message: "Write '%s' instead of '%s'."
level: error
ignorecase: true
swap:
  prov(?:e|es|ed|en|ing): verify
  (?:is|are|and|not)\s+sound: intact
  (?<!make\s)(?<!makes\s)room: free space
  mend(?:s|ed|ing)?: fix
  cure[sd]?: fix
  exchang(?:e|es|ed|ing)(?=\s+(?:the|its|their|etcd's)\s+data): replace
  data\s+(?:is|was)\s+exchanged: data is replaced
  (?:is|are|was|were|stays?)\s+away: is down
  call(?:s|ed|ing)?\s+(?:it\s+|them\s+)?off: cancel
  (?:goes|went)\s+on: continues
  (?:backups|restores|they|to)\s+go\s+on: continue
  anew: again
  for\s+good(?=[.,;:)]|\s*$): permanently
  for\s+ever: indefinitely
  (?:take|takes|taken|took)\s+(?:it\s+|them\s+|objects\s+)?back(?!\s+up): recover or revert
  by\s+hand: manually
  unasked: without confirmation
  (?:lie|lies)\s+(?:in|on|there): is stored in
  judg(?:e|es|ed|ing): evaluate
  verdicts?: decision
  tells?\s+of: reports
  (?:is|are)\s+not\s+said: is not specified
  (?:unless|where)\s+told: unless configured
  patience: timeout
  strangers?: another process
  programs?(?!\s+code): binary or command
  rights: permissions
  missing\s+right: missing permission
  (?:an|no)\s+order(?!\.json|\s+(?:file|task|of|in|that)\b): a restore request
  of\s+before: earlier
  for\s+want\s+of: because of a missing
  hinder(?:s|ed)?: block
