package status

// AcceptLoss begins a new generation in a store that is empty or an outdated copy. A Reclaim follows it.
const AcceptLoss Op = "accept-loss"

// WrongStore is part of Store.Error if the broker's store works, but is another one or another copy.
const WrongStore = "not the cluster's object store"
