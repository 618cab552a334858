# registered_pods FIRST prints the ids from FIRST on of this release's pods that the cluster has registered.
registered_pods() {
  local description
  # Without a quorum the command fails too, but prints the nodes that it knows.
  description=$(timeout 30 ottla cluster describe --output json) || [[ $description == *'"nodes"'* ]] || return 1
  while [[ $description =~ \"address\":\ *\"$CHART_NAME-([0-9]+)\. ]]; do
    if ((${BASH_REMATCH[1]} >= $1)); then
      printf '%s ' "${BASH_REMATCH[1]}"
    fi
    description=${description#*"${BASH_REMATCH[0]}"}
  done
}
