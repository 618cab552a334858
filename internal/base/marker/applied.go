package marker

// AppliedFiles is the cluster config that lists digests of the files of "serve --apply", the newest first.
const AppliedFiles = "ottla.applied.files"

// Dismissed is the cluster config that lists the past events which health no longer reports.
const Dismissed = "ottla.health.dismissed"
