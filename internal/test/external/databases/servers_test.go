package databases

import (
	"crypto/rand"
	"database/sql"
	"net/url"
	"os"
	osexec "os/exec"
	"strings"
	"testing"

	_ "github.com/lib/pq"
)

// pgDrivers are the names under which pgx and lib/pq register.
var pgDrivers = []string{"pgx", "postgres"}

// pgEnv returns a variable that .ci/with-postgresql sets, and skips the test without it.
func pgEnv(t testing.TB, variable string) string {
	if os.Getenv(pgA) == "" {
		t.Skip("run this under .ci/with-postgresql")
	}
	return os.Getenv(variable)
}

func pgName() string { return "t" + strings.ToLower(rand.Text()[:12]) }

// pgDatabase is a database that the ordinary role "app" owns.
type pgDatabase struct {
	hosts, name string
	pooled      bool
}

// pgApp returns the database "app" of the server in a variable.
func pgApp(t testing.TB, variable string) pgDatabase {
	u, err := url.Parse(pgEnv(t, variable))
	pgOK(t, err)
	return pgDatabase{hosts: u.Host, name: "app"}
}

// newPGDatabase creates an empty database on the server in a variable, for a parallel test.
func newPGDatabase(t testing.TB, variable string) pgDatabase {
	d, name := pgApp(t, variable), pgName()
	_, err := d.admin(t).Exec("CREATE DATABASE " + name + " OWNER app TEMPLATE template0")
	pgOK(t, err)
	d.name = name
	return d
}

// throughPgBouncer returns a database of server B behind PgBouncer in transaction mode.
func (d pgDatabase) throughPgBouncer(t testing.TB) pgDatabase {
	return pgDatabase{hosts: pgApp(t, "CLATTER_SQL_POOLED_B").hosts, name: d.name, pooled: true}
}

func (d pgDatabase) dsn(driver, role string) string {
	var hosts, ports []string
	for address := range strings.SplitSeq(d.hosts, ",") {
		host, port, _ := strings.Cut(address, ":")
		hosts, ports = append(hosts, host), append(ports, port)
	}
	dsn := "sslmode=disable host=" + strings.Join(hosts, ",") + " port=" + strings.Join(ports, ",") + " user=" + role + " dbname=" + d.name
	switch {
	case len(hosts) > 1:
		dsn += " target_session_attrs=read-write"
	case d.pooled && driver == "pgx": // PgBouncer before 1.21 does not track prepared statements
		dsn += " default_query_exec_mode=exec"
	}
	return dsn
}

func (d pgDatabase) openAs(t testing.TB, driver, role string) *sql.DB {
	db, err := sql.Open(driver, d.dsn(driver, role))
	pgOK(t, err)
	db.SetMaxIdleConns(64)
	t.Cleanup(func() { _ = db.Close() }) // its server may be gone
	return db
}

// open connects as the ordinary role.
func (d pgDatabase) open(t testing.TB, driver string) *sql.DB { return d.openAs(t, driver, "app") }

// admin connects as the superuser. It keeps no idle connection, so it works after a failover.
func (d pgDatabase) admin(t testing.TB) *sql.DB {
	db := d.openAs(t, "pgx", "postgres")
	db.SetMaxIdleConns(0)
	return db
}

// pgControl runs a function of .ci/databases.sh and returns the words that it prints.
func pgControl(t testing.TB, args ...string) []string {
	t.Helper()
	out, err := osexec.Command(pgEnv(t, "CLATTER_SQL_CONTROL"), args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", args, err, out)
	}
	return strings.Fields(string(out))
}

// pgPair is a test's own primary and standby. Its connections go to the one that accepts writes.
type pgPair struct {
	pgDatabase
	primary, standby pgDatabase
	server           string
}

// newPGPair starts a pair that replicates synchronously. It runs until .ci/with-postgresql ends.
func newPGPair(t *testing.T) *pgPair {
	p := &pgPair{server: pgName()}
	hosts := pgControl(t, "pg_pair", p.server)
	p.pgDatabase = pgDatabase{hosts: strings.Join(hosts, ","), name: "app"}
	p.primary, p.standby = pgDatabase{hosts: hosts[0], name: "app"}, pgDatabase{hosts: hosts[1], name: "app"}
	p.primary.configure(t, "synchronous_standby_names", "*")
	admin := p.primary.admin(t)
	waitUntil(t, "the standby is synchronous", func() bool {
		return pgInt(t, admin, "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'") == 1
	})
	return p
}

// configure changes a setting of the whole server.
func (d pgDatabase) configure(t *testing.T, setting, value string) {
	admin := d.admin(t)
	exec(t, admin, "ALTER SYSTEM SET "+setting+" = '"+value+"'")
	exec(t, admin, "SELECT pg_reload_conf()")
}

// makeAsynchronous lets the primary commit without its standby.
func (p *pgPair) makeAsynchronous(t *testing.T) {
	p.primary.configure(t, "synchronous_standby_names", "")
}

// cutReplication keeps all further writes from the standby.
func (p *pgPair) cutReplication(t *testing.T) {
	p.standby.configure(t, "primary_conninfo", "")
	admin := p.primary.admin(t)
	waitUntil(t, "the standby is disconnected", func() bool { return pgInt(t, admin, "SELECT count(*) FROM pg_stat_replication") == 0 })
}

// failOver stops the primary without a checkpoint and promotes the standby.
func (p *pgPair) failOver(t *testing.T) {
	pgControl(t, "pg", p.server, "pg_ctl", "-m", "immediate", "stop")
	pgControl(t, "pg", p.server+"-standby", "pg_ctl", "-w", "promote")
}
