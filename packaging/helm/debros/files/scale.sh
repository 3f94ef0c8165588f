# Removes the members whose pods an upgrade deletes, while they can still vote for their own removal. A stopping pod
# cannot tell a scale-down from a restart, and if it left on every restart, writes would be on fewer disks.
set -eu

fail() {
  echo "cannot scale down: $1" >&2
  exit 1
}

# There is no ConfigMap when Argo CD runs this hook before the first install, or if somebody has deleted it.
has_configmap=${CURRENT_VOTERS:+true}
: "${CURRENT_VOTERS:=$VOTERS}" "${CURRENT_READ_REPLICAS:=$READ_REPLICAS}"

api=
unready=
denied=
for i in $(seq 0 $((VOTERS - 1))); do
  if [ "$i" -ge "$CURRENT_VOTERS" ]; then break; fi
  address="$STATEFUL_SET-$i.$PEER_DOMAIN:5001"
  if status=$(debros status --api "$address" --json 2>&1); then
    if printf '%s\n' "$status" | grep '^  "ready": true' >/dev/null; then
      api="${api:+$api,}$address"
      continue
    fi
  else
    case $status in
      *'permission status'*) denied="$denied $STATEFUL_SET-$i" ;;
      *) printf '%s\n' "$status" >&2 ;;
    esac
  fi
  unready="$unready $STATEFUL_SET-$i"
done

problem="these pods would stay, but are not ready:$unready. Repair them first"
if [ -n "$denied" ]; then
  problem="these pods reject the Secret's admin-password:$denied. It must match the auth.json that they started with"
fi
if [ "$VOTERS" -lt "$CURRENT_VOTERS" ] && [ -n "$unready" ]; then fail "$problem"; fi
if [ -z "$api" ]; then
  if [ "$READ_REPLICAS" -lt "$CURRENT_READ_REPLICAS" ]; then fail "$problem"; fi
  # The upgrade may be the repair, or bring the new password.
  if [ -z "$denied" ]; then problem='no voter is ready'; fi
  echo "the members were not checked: $problem"
  exit 0
fi

# Prints the members from StatefulSet $1 whose ordinal is at least $2. Members that were added by hand stay.
surplus() {
  for ordinal in $(printf '%s\n' "$members" | sed -n "s/^ *\"id\": \"$1-\([0-9][0-9]*\)\".*/\1/p"); do
    if [ "$ordinal" -ge "$2" ]; then echo "$1-$ordinal"; fi
  done
}

# A running voter may only be removable after a dead one, so this repeats for as long as it makes progress.
previous=
while :; do
  members=$(debros cluster nodes --api "$api" --json)
  if [ -z "$(surplus "$STATEFUL_SET" 0)" ]; then fail "found no voter in the list of members: $members"; fi
  # Without the ConfigMap, only the members show that this is a scale-down.
  if [ -z "$has_configmap" ] && [ -n "$unready" ] && [ -n "$(surplus "$STATEFUL_SET" "$VOTERS")" ]; then fail "$problem"; fi
  leaving=$(surplus "$STATEFUL_SET" "$VOTERS" && surplus "$STATEFUL_SET-read" "$READ_REPLICAS")
  if [ -z "$leaving" ]; then break; fi
  if [ "$leaving" = "$previous" ]; then fail "these nodes are still members: $leaving"; fi
  for id in $leaving; do debros cluster remove "$id" --api "$api" || continue; done
  previous=$leaving
done
echo 'no member is left to remove'
