package backup

// Retention says which backups stay in the store. A backup stays if any field selects it, and the
// newest one always does. Hours and days are in UTC, and those without a backup do not count.
// A field that is 0 has its default, and -1 selects none.
//
// In addition, the last backup before each of the latest five restores into the running cluster stays for 7 days.
type Retention struct {
	Last   int // the newest backups; default 10
	Hourly int // the last backup of each of so many hours; default 24
	Daily  int // the last backup of each of so many days; default 7
}
