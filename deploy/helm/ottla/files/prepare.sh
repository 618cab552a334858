# Runs before a pod's node. It writes the pod's own copy of the settings, which no later upgrade changes.

in_maintenance() { [[ " $(cat /etc/ottla-members/maintenance) " == *" $POD_INDEX "* ]]; }

if in_maintenance; then
  echo "node $POD_INDEX stays stopped until you remove it from the value maintenance"
  while in_maintenance; do sleep 2; done
fi

# Kubernetes runs this again after a reboot, when the members may be those of a later release.
[[ ! -s /etc/ottla/server.properties ]] || exit 0

zone=
if [[ $CHART_ZONE_LABEL ]]; then
  zone=$(ottla-zone "$CHART_KUBERNETES_NODE" "$CHART_ZONE_LABEL")
fi
cat /etc/ottla-members/external.properties > /etc/ottla/external.properties
printf '%s\n' "${zone:+broker.rack=$zone}" "$CHART_PROPERTIES" > /etc/ottla/server.properties
