#!/usr/bin/env bash
# Runs the Lua of examples/gitops/argocd-cm.yaml with what Argo CD gives it, on an object for each situation that the manual tells, and
# expects the health that goes with what kstatus makes of it. Called by `make argocd`.
#
#   hack/argocd.sh judge    prints name and health of each object in the JSON list that it reads
set -euo pipefail
cd "$(dirname "$0")/.."
testbed=${LIFEBOAT_TESTBED:-$PWD/target/testbed}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Argo CD speaks Lua 5.1.
hack/install-deps.sh lua5.1 >&2

# As Argo CD reads it: the ConfigMap's own text, and in the actions a text within it. Helm is the one tool at hand that reads YAML.
mkdir -p "$work/chart/templates"
printf 'apiVersion: v2\nname: lua\nversion: 0.0.0\n' > "$work/chart/Chart.yaml"
cp examples/gitops/argocd-cm.yaml "$work/chart/cm.yaml"
cat > "$work/chart/templates/lua.json" << 'END'
{{- $data := (.Files.Get "cm.yaml" | fromYaml).data }}
{{- $actions := index $data "resource.customizations.actions.etcd.lifeboat.dev_EtcdBackupSchedule" | fromYaml }}
{{- $health := dict }}
{{- range $key, $text := $data }}
{{- if hasPrefix "resource.customizations.health." $key }}{{ $_ := set $health (last (splitList "_" $key)) $text }}{{ end }}
{{- end }}
{{- dict "health" $health "discovery" (index $actions "discovery.lua") "action" (index (first $actions.definitions) "action.lua") "name" (first $actions.definitions).name | toJson }}
END
"$testbed/bin/helm" template lua "$work/chart" | grep '^{' > "$work/lua.json"

kinds=$(jq -r '.health | keys | join(" ")' "$work/lua.json")
expected=$(sed -n 's/^    kind: \(Etcd[A-Za-z]*\)$/\1/p' charts/lifeboat/templates/crds/*.yaml | sort | paste -sd' ')
[ "$kinds" = "$expected" ] || { echo "argocd: health is told of $kinds, and there are $expected" >&2; exit 1; }
[ "$(jq '[.health[]] | unique | length' "$work/lua.json")" = 1 ] || { echo "argocd: kinds differ in their health" >&2; exit 1; }
jq -r '.health.EtcdBackup' "$work/lua.json" > "$work/health.lua"
jq -r '.discovery' "$work/lua.json" > "$work/discovery.lua"
jq -r '.action' "$work/lua.json" > "$work/action.lua"

cat > "$work/sandbox.lua" << 'END'
-- What Argo CD leaves open: the basic functions, tables, and two functions of the time.
local safe_os = {time = os.time, date = os.date}
return function(name, object)
  local chunk = assert(loadfile(arg[1] .. "/" .. name))
  setfenv(chunk, {obj = object, ipairs = ipairs, pairs = pairs, tostring = tostring, type = type, table = table, os = safe_os,
    require = function(module) assert(module == "os", module); return safe_os end})
  return chunk()
end
END

if [ "${1:-}" = judge ]; then
  jq -r 'def lua:
      if type == "object" then "{" + (to_entries | map("[ \(.key | lua) ] = \(.value | lua)") | join(", ")) + "}"
      elif type == "array" then "{" + (map(lua) | join(", ")) + "}"
      elif type == "string" then "[====[\(.)]====]"
      elif type == "null" then "nil"
      else tostring end;
    .items[] | "print(\(.metadata.name | lua), dofile(arg[1] .. \"/sandbox.lua\")(\"health.lua\", \(lua)).status)"' |
    lua5.1 - "$work"
  exit
fi

# A line a situation: situation, status and reason of Ready, marker, kstatus.
awk -F ' *[|] *' '/^[|]/ && $3 ~ /^(True|False|Unknown)\// {split($3, ready, "/"); print $2 "\t" ready[1] "\t" ready[2] "\t" $4 "\t" $5}' \
  docs/situations.md docs/restore-situations.md > "$work/situations"

cat > "$work/test.lua" << 'END'
local run = dofile(arg[1] .. "/sandbox.lua")
local healths = {Current = "Healthy", InProgress = "Progressing", Failed = "Degraded"}
local seen, failed = 0, 0
local function expect(situation, object, expected)
  local health = run("health.lua", object)
  seen = seen + 1
  if health.status ~= expected or type(health.message) ~= "string" then
    failed = failed + 1
    print(situation .. ": " .. tostring(health.status) .. ", expected " .. expected)
  end
end
for line in io.lines(arg[1] .. "/situations") do
  local situation, status, reason, marker, kstatus = line:match("^(.-)\t(.-)\t(.-)\t(.-)\t(.-)$")
  local conditions = {{type = marker, status = "True"}, {type = "Ready", status = status, reason = reason, message = situation}}
  if kstatus == "Failed" then conditions[3] = {type = "Stalled", status = "True"} end
  local object = {metadata = {generation = 2}, status = {observedGeneration = 2, conditions = conditions}}
  expect(situation, object, reason == "AwaitingApproval" and "Suspended" or healths[kstatus])
  object.status.observedGeneration = 1
  expect(situation .. ", changed since", object, "Progressing")
end
assert(seen > 100, "too few situations: " .. seen)
expect("no status", {metadata = {generation = 1}}, "Progressing")
expect("not seen yet", {metadata = {generation = 1}, status = {observedGeneration = -1}}, "Progressing")

local schedule = {metadata = {name = "daily"}, spec = {schedule = "@daily"}}
local names = {}
for name in pairs(run("discovery.lua", schedule)) do names[#names + 1] = name end
assert(#names == 1 and names[1] == arg[2], "actions offered and defined differ")
local asked = run("action.lua", schedule)
assert(asked.metadata.annotations["etcd.lifeboat.dev/run-now"]:match("^%d%d%d%d%-%d%d%-%d%dT%d%d:%d%d:%d%dZ$"), "no backup is asked for")
schedule.metadata.annotations = {note = "x"}
assert(run("action.lua", schedule).metadata.annotations.note == "x", "annotations are lost")
if failed > 0 then os.exit(1) end
print("argocd: health is right in " .. seen .. " situations, and the action asks for a backup")
END
lua5.1 "$work/test.lua" "$work" "$(jq -r .name "$work/lua.json")"
