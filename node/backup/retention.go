package backup

// Retention says which backups stay in the store. A backup stays if any field selects it, and the
// newest one always does. Hours and days are in UTC, and those without a backup do not count.
// The zero value means Last 10, Hourly 24 and Daily 7.
//
// In addition, the last backup before each of the latest five restores into the running cluster stays for 7 days.
type Retention struct {
	Last   int // the newest backups
	Hourly int // the last backup of each of so many hours
	Daily  int // the last backup of each of so many days
}
