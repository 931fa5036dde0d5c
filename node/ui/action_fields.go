package ui

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/clatter-go/clatter/internal/display"
)

// decodeArguments reads the body of an action.
func decodeArguments(body *json.Decoder) (args arguments, err error) {
	var doc json.RawMessage
	if err := body.Decode(&doc); err != nil {
		return args, err
	}

	strict := json.NewDecoder(bytes.NewReader(doc))
	strict.DisallowUnknownFields()
	if err := strict.Decode(&args); err != nil {
		return args, err
	}
	return args, refuseRepeatedFields(doc)
}

// refuseRepeatedFields returns an error if valid JSON has a field twice with different values. Package json lets the
// last one win, so an action would change what the first has ruled out.
func refuseRepeatedFields(doc json.RawMessage) error {
	fields := json.NewDecoder(bytes.NewReader(doc))
	if open, err := fields.Token(); err != nil || open != json.Delim('{') {
		return err
	}

	seen := map[string]json.RawMessage{}
	for fields.More() {
		token, err := fields.Token()
		if err != nil {
			return err
		}
		var value json.RawMessage
		if err := fields.Decode(&value); err != nil {
			return err
		}

		name := strings.ToLower(fmt.Sprint(token)) // package json ignores the case too
		if first, repeated := seen[name]; repeated && !bytes.Equal(first, value) {
			return fmt.Errorf("the field %s has two different values: give it once", display.Quote(name))
		}
		seen[name] = value

		if err := refuseRepeatedFields(value); err != nil {
			return err
		}
	}
	return nil
}
