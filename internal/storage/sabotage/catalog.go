package sabotage

import "ottla/log/sabotage"

// The bugs of the catalog.
const (
	// CatalogIgnoresClaim accepts the requests of a claim that has been superseded.
	CatalogIgnoresClaim sabotage.Bug = "catalog-ignores-claim"
	// DeleteBeforeJournal deletes garbage that the journal still lists.
	DeleteBeforeJournal sabotage.Bug = "delete-before-journal"
	// SweepAboveFloor takes an object that its leader may still commit for an orphan.
	SweepAboveFloor sabotage.Bug = "sweep-above-floor"
)

// Catalog lists the bugs of the catalog.
var Catalog = []sabotage.Bug{CatalogIgnoresClaim, DeleteBeforeJournal, SweepAboveFloor}
