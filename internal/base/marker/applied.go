package marker

// AppliedFiles is the cluster config that lists digests of the files of "serve --apply", the newest first.
const AppliedFiles = "ottla.applied.files"
