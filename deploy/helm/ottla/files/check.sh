# Runs before an install, an upgrade or a rollback changes anything. The arguments are those of pod 0.
# The CHART_INSTALLED_* variables come from the objects that Kubernetes has now, so they need no `lookup`.

refuse() {
  echo "refused, and no pod was changed: $*" >&2
  [[ -z $CHART_INSTALLED_REPLICAS ]] ||
    echo "If this was a rollback, Helm keeps it pending until you roll back to the deployed revision." >&2
  exit 1
}

has_ready_pod() { nc -z -w 5 "$CHART_SERVICE" 9092 2> /dev/null; }

check_cluster_secret() {
  if [[ -z $OTTLA_SECRET ]]; then
    [[ -z $CHART_INSTALLED_REPLICAS ]] ||
      refuse "the nodes' secret $CHART_SECRET_NAME does not exist. Give clusterSecret the value that it had."
    export OTTLA_SECRET=stands-in-for-the-secret-that-the-install-creates
  elif [[ $CHART_GENERATED_SECRET_ID && $CHART_GENERATED_SECRET_ID != "$CHART_INSTALLED_SECRET_ID" ]]; then
    refuse "the chart was rendered without access to Kubernetes, and would replace the nodes' secret." \
      "Copy the secret $CHART_SECRET_NAME to a new name, and set clusterSecret to that."
  fi
}

missing_secrets() {
  if [[ $CHART_TLS_SECRET && ! -e /etc/kafka/secrets/tls.crt ]]; then
    echo "the secret $CHART_TLS_SECRET of tls.secret does not exist, or has no tls.crt"
  fi
  if [[ $OTTLA_CLIENT_USER && -z $OTTLA_CLIENT_PASSWORD ]]; then
    echo "the secret of sasl.secret does not exist, or has no key password"
  fi
  if [[ $CHART_STORE_SECRET && (-z $OTTLA_STORAGE_ACCESS_KEY || -z $OTTLA_STORAGE_SECRET_KEY) ]]; then
    echo "the secret $CHART_STORE_SECRET of objectStore.secret does not exist, or lacks a key"
  fi
  for listener in $CHART_TLS_LISTENERS; do
    if [[ ! -e /etc/kafka/listeners/$listener/tls.crt ]]; then
      echo "the secret of tls.listeners.$listener does not exist, or has no tls.crt"
    fi
  done
}

check_settings() {
  local missing
  missing=$(missing_secrets)
  if [[ $missing ]]; then
    [[ -z $serving ]] || refuse "$missing"
    echo "the settings cannot be checked yet: $missing" # a parent chart or cert-manager may create it afterwards
    return 0
  fi
  printf '%s\n' "$CHART_PROPERTIES" > /etc/ottla/server.properties
  printf '%s\n' "$CHART_EXTERNAL_ADDRESSES" > /etc/ottla/external.properties
  ottla-entrypoint "$@" --check || refuse "the settings have the fault above"
  [[ -z $CHART_TLS_SECRET ]] || check_other_pods "$@"
  [[ -z $CHART_PROVISION ]] || check_provision "$@"
}

check_other_pods() {
  local id
  for ((id = 1; id < MEMBER_COUNT; id++)); do
    ottla-entrypoint "$@" --check --log-level=error \
      "--set=advertised.listeners=${CHART_ADVERTISED//$POD_NAME./$CHART_NAME-$id.}" > /dev/null ||
      refuse "the certificate does not fit pod $id"
  done
}

# This finds the mistakes that need no cluster. `serve --apply` wants a super user, which the finish job does not.
check_provision() {
  local file
  if [[ $CHART_PROVISION_SECRET && $(echo /etc/ottla-provision/*) == *'*' ]]; then
    echo "provision cannot be checked yet: the secret $CHART_PROVISION_SECRET is missing" # this release may create it
    return 0
  fi
  for file in /etc/ottla-provision/*; do
    [[ ! -e $file ]] || cat "$file" > "/etc/ottla/${file##*/}"
  done
  printf '%s\n' "$CHART_PROVISION" > /etc/ottla/provision.yaml
  ottla-entrypoint "$@" --check --log-level=error --set=super.users=User:check \
    --apply=/etc/ottla/provision.yaml > /dev/null || refuse "provision has the fault above"
}

# A cluster that is down may need an upgrade to come back, so only a smaller one is refused.
check_stopped_cluster() {
  if ((MEMBER_COUNT < CHART_INSTALLED_REPLICAS)); then
    refuse "replicas would fall from $CHART_INSTALLED_REPLICAS to $MEMBER_COUNT while no pod is ready." \
      "If the cluster has never formed, uninstall it and delete its volume claims."
  fi
}

is_being_decommissioned() {
  local configs
  configs=$(ottla config list cluster) || return 1
  [[ $configs =~ ottla\.decommissioned\ +([0-9,]+) && ,${BASH_REMATCH[1]}, == *,$1,* ]]
}

check_serving_cluster() {
  local leaving id
  [[ -z $CHART_RESTORING ]] || refuse "restore.enabled would stop the nodes of a cluster that is serving"
  leaving=$(registered_pods "$MEMBER_COUNT" || registered_pods "$MEMBER_COUNT") ||
    refuse "the cluster runs, but does not answer with these values, for the reason above." \
      "tls.secret and sasl.secret cannot be added or left out, and sasl.secret needs the current password."
  [[ $leaving ]] || return 0
  for id in $leaving; do
    [[ $CHART_SCALE_DOWN ]] || is_being_decommissioned "$id" ||
      refuse "replicas=$MEMBER_COUNT leaves out these nodes of the cluster: ${leaving% }." \
        "Raise replicas to keep them, or set scaleDownTo=$MEMBER_COUNT to move their data away first."
  done
  ottla cluster decommission --no-wait-for-stop $leaving || refuse "the nodes cannot leave, for the reason above"
}

# The service has only ready pods. One of them may just have failed, so a single refusal says little.
serving=
if [[ $CHART_INSTALLED_REPLICAS ]] && { has_ready_pod || { sleep 3 && has_ready_pod; }; }; then
  serving=true
fi
check_cluster_secret
check_settings "$@"
if [[ $serving ]]; then
  check_serving_cluster
else
  check_stopped_cluster
fi
