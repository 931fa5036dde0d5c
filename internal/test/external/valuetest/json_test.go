package valuetest

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/assert"
)

// Quantity has only the methods of encoding/json.
type Quantity struct {
	Unit   string
	amount int
}

func (q Quantity) MarshalJSON() ([]byte, error) { return json.Marshal([]any{q.amount, q.Unit}) }
func (q *Quantity) UnmarshalJSON(b []byte) error {
	return json.Unmarshal(b, &[]any{&q.amount, &q.Unit})
}

// Cents has only the methods of encoding/json/v2, and no exported field.
type Cents struct{ n int64 }

func (c Cents) MarshalJSONTo(e *jsontext.Encoder) error      { return e.WriteToken(jsontext.Int(c.n)) }
func (c *Cents) UnmarshalJSONFrom(d *jsontext.Decoder) error { return jsonv2.UnmarshalDecode(d, &c.n) }

// Percent is a fraction in JSON.
type Percent int

func (p Percent) MarshalJSONTo(e *jsontext.Encoder) error {
	return e.WriteToken(jsontext.Float(float64(p) / 100))
}

func (p *Percent) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	var fraction float64
	err := jsonv2.UnmarshalDecode(d, &fraction)
	*p = Percent(fraction * 100)
	return err
}

func needsJSON[T any](r *rig, v T) {
	r.Helper()
	for _, message := range []string{refused(r, &v, useJSON), refused(r, inField(v), useJSON), refused(r, inAny(v), useJSON)} {
		assert.NotContains(r, message, "partial", "which would lose the data")
	}
	arrives(r, inJSON(v))
	arrives(r, inJSON(inField(v)))
	arrivesAs(r, inJSON(inAny(v)), inJSON(inField(v)))
}

func TestATypeWithMethodsOnlyForJSONNeedsTheWrapper(t *testing.T) {
	run(t, func(r *rig) {
		needsJSON(r, Quantity{"kg", 5})
		needsJSON(r, Cents{1200})
		needsJSON(r, struct{ Cents }{Cents{1200}})

		type embeds struct {
			Cents
			Note string
		}
		refused(r, &embeds{Cents{1200}, "beside"}, useJSON)
		refused(r, inJSON(embeds{Cents{1200}, "beside"}), nameTheField)
	})
}

// Limits only decodes itself, to fill in a default.
type Limits struct{ Retries int }

func (l *Limits) UnmarshalJSON(b []byte) error {
	type plain Limits
	l.Retries = 3
	return json.Unmarshal(b, (*plain)(l))
}

func TestJSONRefusesTheFieldsBesideAnEmbeddedDecoder(t *testing.T) {
	type embeds struct {
		Limits
		Customer string
	}
	type named struct {
		Limits   Limits
		Customer string
	}
	run(t, func(r *rig) {
		refused(r, inJSON(embeds{Limits{5}, "ada"}), nameTheField)
		arrives(r, inJSON(named{Limits{5}, "ada"}))
		arrives(r, inJSON(struct{ Limits }{Limits{5}}))
	})
}

func TestTheMethodsAndTagsOfJSONv2Arrive(t *testing.T) {
	type address struct{ City string }
	type tagged struct {
		Share   Percent           `json:"share"`
		ID      uuid.UUID         `json:"id,omitzero"`
		Never   time.Time         `json:",omitzero"`
		Count   int64             `json:"count,string"`
		Name    string            `json:"first_name,case:ignore"`
		Raw     jsontext.Value    `json:"raw"`
		Address address           `json:",embed"`
		Rest    map[string]string `json:",embed"`
	}
	run(t, func(r *rig) {
		arrivesEverywhere(r, Percent(25))
		arrivesEverywhere(r, tagged{
			Share: 25, ID: standardID, Count: 1<<62 + 1, Name: "a", Raw: jsontext.Value(`[1,"b"]`),
			Address: address{"Tartu"}, Rest: map[string]string{"floor": "third"},
		})

		type twoAddresses struct {
			From address `json:",embed"`
			To   address `json:",embed"`
		}
		refused(r, inJSON(twoAddresses{address{"Tartu"}, address{"Riga"}}), "another json name")
		arrives(r, inJSON(struct {
			From address `json:",embed"`
			To   address `json:"to"`
		}{address{"Tartu"}, address{"Riga"}}))
	})
}

func TestJSONRefusesOnlyAnUnexportedFieldThatIsSetAndHasNoTag(t *testing.T) {
	type mail struct {
		To      string
		Token   string `json:"-"`
		retries int
		cache   int `json:"-"`
	}
	run(t, func(r *rig) {
		refused(r, inJSON(mail{To: "a", retries: 1}), `tag it with json:"-"`)
		arrivesAs(r, inJSON(mail{To: "a", Token: "b", cache: 1}), inJSON(mail{To: "a"}))
	})
}
