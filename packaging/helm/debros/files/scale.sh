# Removes the members whose pods an upgrade deletes, while they can still vote for their own removal. A stopping pod
# cannot tell a scale-down from a restart, and if it left on every restart, writes would be on fewer disks.
set -eu

fail() {
  echo "cannot scale down: $1" >&2
  exit 1
}

# Argo CD also runs this hook before the first install.
if [ -z "${CURRENT_VOTERS:-}" ]; then exit 0; fi

api=
unready=
for i in $(seq 0 $((VOTERS - 1))); do
  address="$STATEFUL_SET-$i.$PEER_DOMAIN:5001"
  if [ "$i" -lt "$CURRENT_VOTERS" ] && debros status --api "$address" --json | grep '^  "ready": true' >/dev/null; then
    api="${api:+$api,}$address"
  else
    unready="$unready $STATEFUL_SET-$i"
  fi
done

if [ "$VOTERS" -lt "$CURRENT_VOTERS" ] && [ -n "$unready" ]; then
  fail "these pods would stay, but are not ready:$unready. Repair them first"
fi
if [ -z "$api" ]; then
  # The upgrade may be the repair.
  echo 'no voter is ready, so the members were not checked'
  exit 0
fi

# Prints the members from StatefulSet $1 whose ordinal is at least $2. Members that were added by hand stay.
surplus() {
  for ordinal in $(echo "$members" | sed -n "s/^ *\"id\": \"$1-\([0-9][0-9]*\)\".*/\1/p"); do
    if [ "$ordinal" -ge "$2" ]; then echo "$1-$ordinal"; fi
  done
}

# A running voter may only be removable after a dead one, so this repeats for as long as it makes progress.
previous=
while :; do
  members=$(debros cluster nodes --api "$api" --json)
  leaving=$(surplus "$STATEFUL_SET" "$VOTERS" && surplus "$STATEFUL_SET-read" "$READ_REPLICAS")
  if [ -z "$leaving" ]; then break; fi
  if [ "$leaving" = "$previous" ]; then fail "these nodes are still members: $leaving"; fi
  for id in $leaving; do debros cluster remove "$id" --api "$api" || continue; done
  previous=$leaving
done
echo 'no member is left to remove'
