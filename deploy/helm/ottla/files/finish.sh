# Runs after an install, an upgrade or a rollback. The arguments are those of `ottla apply`, if there are any.

# Topics that are created before all nodes have joined would be placed on too few of them.
tries=0
until nodes=($(registered_pods 0 2> /dev/null)) && ((${#nodes[@]} >= MEMBER_COUNT)); do
  if ((++tries % 30 == 0)); then
    echo "waiting for $MEMBER_COUNT nodes; registered: $(registered_pods 0 2>&1)"
  fi
  sleep 2
done

for id in "${nodes[@]}"; do
  if [[ $CHART_SCALE_DOWN ]] && ((id >= MEMBER_COUNT)); then
    ottla cluster decommission "$id"
    echo "the volume claim data-$CHART_NAME-$id holds no replicas, and can be deleted"
  fi
done

if (($# > 0)); then
  ottla apply "$@"
fi
