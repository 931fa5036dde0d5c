package valuetest

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"log/slog"
	"math/big"
	"net"
	"net/mail"
	"net/netip"
	"net/url"
	"testing"
	"time"
	"uuid"

	"github.com/cockroachdb/apd/v3"
	google "github.com/google/uuid"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/shopspring/decimal"
	"google.golang.org/protobuf/types/known/timestamppb"
)

const (
	someID = "9f1c2b7e-84d3-4a60-b5f2-0c9d8e7a6b51"
	digits = "-12345678901234567890.123456789"
)

var (
	standardID = uuid.MustParse(someID)
	googleID   = google.MustParse(someID)
	price      = decimal.RequireFromString(digits)
	noon       = time.Date(2027, 1, 2, 12, 0, 0, 5, time.FixedZone("", 3600))
	huge       = new(big.Int).Lsh(big.NewInt(-3), 200)
)

func exactPrice() *apd.Decimal {
	return apd.NewWithBigInt(new(apd.BigInt).SetMathBigInt(huge), -9)
}

// losesItsFields expects that a struct is refused everywhere for what it embeds. The advice leads to [inField].
func losesItsFields[T any](r *rig, v T) {
	r.Helper()
	refused(r, &v, nameTheField)
	refused(r, inAny(&v), nameTheField)
	refused(r, inJSON(v), nameTheField)
}

func TestUUIDsArrive(t *testing.T) {
	run(t, func(r *rig) {
		arrivesEverywhere(r, standardID)
		arrivesEverywhere(r, googleID)
		arrivesEverywhere(r, struct{ uuid.UUID }{standardID})
		arrivesEverywhere(r, struct{ google.UUID }{googleID})
		arrivesEverywhere(r, []google.NullUUID{{UUID: googleID, Valid: true}, {}})
		arrivesEverywhere(r, map[uuid.UUID]google.UUID{standardID: googleID})

		losesItsFields(r, struct {
			uuid.UUID
			Customer uuid.UUID
			Placed   time.Time
		}{standardID, standardID, noon})
		losesItsFields(r, struct {
			google.UUID
			customer google.UUID
		}{googleID, googleID})
	})
}

func TestDecimalsArrive(t *testing.T) {
	run(t, func(r *rig) {
		arrivesEverywhere(r, price)
		arrivesEverywhere(r, []decimal.NullDecimal{decimal.NewNullDecimal(price), {}})
		arrivesEverywhere(r, struct{ decimal.Decimal }{price})
		losesItsFields(r, struct {
			decimal.Decimal
			Tax decimal.Decimal
		}{price, price})

		exact := exactPrice()
		arrivesEverywhere(r, exact)
		arrivesEverywhere(r, []apd.NullDecimal{{Decimal: *exact, Valid: true}, {}})
		losesItsFields(r, struct {
			apd.Decimal
			Taxes map[string]*apd.Decimal
		}{*exact, map[string]*apd.Decimal{"vat": exact}})

		refused(r, inAny(*exact), usePointer)
		refused(r, inJSON(map[string]apd.Decimal{"vat": *exact}), usePointer)
		arrives(r, inJSON(map[string]*apd.Decimal{"vat": exact}))
	})
}

func TestPgtypeArrives(t *testing.T) {
	type row struct {
		Text     pgtype.Text
		Null     pgtype.Text
		Count    pgtype.Int8
		Ratio    pgtype.Float8
		Flag     pgtype.Bool
		ID       pgtype.UUID
		Amount   pgtype.Numeric
		NaN      pgtype.Numeric
		At       pgtype.Timestamptz
		Never    pgtype.Timestamptz
		Day      pgtype.Date
		Interval pgtype.Interval
		Point    pgtype.Point
		Range    pgtype.Range[pgtype.Int4]
		Array    pgtype.Array[string]
		Hstore   pgtype.Hstore
		Bits     pgtype.Bits
	}
	text, id := pgtype.Text{String: "a", Valid: true}, pgtype.UUID{Bytes: standardID, Valid: true}
	count, at := pgtype.Int8{Int64: 1<<62 + 1, Valid: true}, pgtype.Timestamptz{Time: noon, Valid: true}
	amount := pgtype.Numeric{Int: huge, Exp: -9, Valid: true}

	run(t, func(r *rig) {
		arrivesEverywhere(r, text)
		arrivesEverywhere(r, id)
		arrivesEverywhere(r, amount)
		arrivesEverywhere(r, row{
			Text: text, Count: count, ID: id, Amount: amount, At: at,
			Ratio:    pgtype.Float8{Float64: 0.1, Valid: true},
			Flag:     pgtype.Bool{Valid: true},
			NaN:      pgtype.Numeric{NaN: true, Valid: true},
			Never:    pgtype.Timestamptz{InfinityModifier: pgtype.Infinity, Valid: true},
			Day:      pgtype.Date{Time: time.Date(2027, 1, 2, 0, 0, 0, 0, time.UTC), Valid: true},
			Interval: pgtype.Interval{Months: 1, Microseconds: 2, Valid: true},
			Point:    pgtype.Point{P: pgtype.Vec2{X: 1.5, Y: 2}, Valid: true},
			Range:    pgtype.Range[pgtype.Int4]{Lower: pgtype.Int4{Int32: 1, Valid: true}, LowerType: pgtype.Inclusive, Valid: true},
			Array:    pgtype.Array[string]{Elements: []string{"a"}, Dims: []pgtype.ArrayDimension{{Length: 1}}, Valid: true},
			Hstore:   pgtype.Hstore{"a": new("b"), "null": nil},
			Bits:     pgtype.Bits{Bytes: []byte{0x80}, Len: 1, Valid: true},
		})

		// Only its methods for JSON are promoted.
		type embeds struct {
			pgtype.Text
			Note string
		}
		arrivesWithoutJSON(r, embeds{text, "beside"})
		refused(r, inJSON(embeds{text, "beside"}), nameTheField)

		// Neither has its methods, and both have a field Valid.
		type embedsTwo struct {
			pgtype.Text
			pgtype.Int8
		}
		arrivesWithoutJSON(r, embedsTwo{text, count})
		refused(r, inJSON(embedsTwo{text, count}), nameTheField)
	})
}

func TestNetipArrives(t *testing.T) {
	addr := netip.MustParseAddr("fe80::1%eth0")
	run(t, func(r *rig) {
		arrivesEverywhere(r, addr)
		arrivesEverywhere(r, netip.MustParsePrefix("10.1.2.3/8"))
		arrivesEverywhere(r, []netip.AddrPort{netip.MustParseAddrPort("[::ffff:10.0.0.1]:80"), {}})
		arrivesEverywhere(r, map[netip.Addr]bool{addr: true, {}: true})
		losesItsFields(r, struct {
			netip.Addr
			Gateway netip.Addr
		}{addr, addr})
	})
}

func TestTheStandardLibraryArrives(t *testing.T) {
	type all struct {
		At    time.Time
		Wait  time.Duration
		Int   *big.Int
		Rat   *big.Rat
		Null  sql.Null[uuid.UUID]
		Seen  sql.NullTime
		IP    net.IP
		Net   net.IPNet
		MAC   net.HardwareAddr
		Mail  mail.Address
		Level slog.Level
		Query url.Values
		Raw   json.RawMessage
		Num   json.Number
	}
	run(t, func(r *rig) {
		arrivesEverywhere(r, all{
			noon, time.Hour, huge, big.NewRat(1, 3), sql.Null[uuid.UUID]{V: standardID, Valid: true}, sql.NullTime{Time: noon, Valid: true},
			net.ParseIP("::1"), net.IPNet{IP: net.ParseIP("fd00::"), Mask: net.CIDRMask(8, 128)}, net.HardwareAddr{2, 0, 0, 0, 0, 255},
			mail.Address{Name: "Ops", Address: "ops@example.com"}, slog.LevelWarn + 1, url.Values{"a": {"b"}}, json.RawMessage(`{"a":1}`), "7",
		})
		losesItsFields(r, struct {
			time.Time
			Until time.Time
		}{noon, noon})

		// Their methods collide, so the struct has none.
		type embedsTwo struct {
			time.Time
			decimal.Decimal
		}
		arrivesWithoutJSON(r, embedsTwo{noon, price})
		refused(r, inJSON(embedsTwo{noon, price}), nameTheField)

		refused(r, &struct{ *big.Int }{huge}, "use that type itself")
		arrivesEverywhere(r, huge)
	})
}

func TestAPayloadOfManyLibrariesArrives(t *testing.T) {
	type invoice struct {
		ID       uuid.UUID
		Customer google.UUID
		Net      decimal.Decimal
		Tax      *apd.Decimal
		Paid     pgtype.Timestamptz
		From     netip.Addr
		Due      *timestamppb.Timestamp
		Discount Percent
	}
	sent := invoice{
		standardID, googleID, price, exactPrice(), pgtype.Timestamptz{Time: noon, Valid: true}, netip.IPv6Loopback(), timestamppb.New(noon), 25,
	}
	run(t, func(r *rig) {
		arrivesAsPayload(r, sent, sent)
		arrivesAsPayload(r, *inJSON(sent), *inJSON(sent))
	})
}

func TestAPreciseFloatNeedsARat(t *testing.T) {
	run(t, func(r *rig) {
		arrivesEverywhere(r, big.NewFloat(1.5))

		precise := new(big.Float).SetInt(new(big.Int).Add(huge, big.NewInt(1)))
		refused(r, precise, "send it as a *big.Rat")
		refused(r, inAny(precise), "send it as a *big.Rat")
		refused(r, inJSON(precise), "send it as a *big.Rat")
		exact, _ := precise.Rat(nil)
		arrivesEverywhere(r, exact)
	})
}

func TestAURLKeepsItsUser(t *testing.T) {
	run(t, func(r *rig) {
		link := &url.URL{Scheme: "https", Host: "example.com", Path: "/a b"}
		arrivesEverywhere(r, link)

		link.User = url.UserPassword("ops", "secret")
		refused(r, inJSON(link), "leave out api.JSON")
		arrivesWithoutJSON(r, link)
	})
}

func TestAnErrorArrivesAsItsText(t *testing.T) {
	run(t, func(r *rig) {
		for _, err := range []error{errors.New("no route"), context.Canceled, context.DeadlineExceeded} {
			arrivesAs(r, inAny(err), inAny(err.Error()))
			arrivesAsPayload[any](r, err, err.Error())
			refused(r, inJSON(inAny(err)), "send the error's text")
			arrives(r, inJSON(inAny(err.Error())))
		}
	})
}
