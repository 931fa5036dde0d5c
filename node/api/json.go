package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// jsonCodec differs from Connect's in that it writes zero values and refuses unknown fields. A
// misspelled condition must not make a write unconditional.
type jsonCodec string

var errNotProto = errors.New("not a protobuf message")

func (c jsonCodec) Name() string { return string(c) }

func (jsonCodec) Marshal(v any) ([]byte, error) {
	m, ok := v.(proto.Message)
	if !ok {
		return nil, errNotProto
	}
	return protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(m)
}

func (jsonCodec) Unmarshal(data []byte, v any) error {
	m, ok := v.(proto.Message)
	if !ok {
		return errNotProto
	}
	if data = bytes.TrimSpace(bytes.TrimPrefix(data, []byte("\ufeff"))); len(data) == 0 {
		return nil
	}
	err := protojson.UnmarshalOptions{RecursionLimit: 100}.Unmarshal(data, m)
	if err != nil && strings.Contains(err.Error(), "bytes field") {
		return fmt.Errorf("%w: encode it as base64", err)
	}
	if err != nil {
		return err
	}
	return refuseZeros(data, m.ProtoReflect())
}

// serveLines serves a stream as one JSON object on each line, because Connect's binary framing needs
// a client library. An error after the first line is the last line.
func serveLines[Req, Res any](h *Handler, w http.ResponseWriter, r *http.Request, run func(context.Context, *Req, func(*Res) error) error) {
	const codec = jsonCodec("json")
	req := new(Req)
	body, err := io.ReadAll(r.Body) // which inbound has limited
	if err == nil {
		err = codec.Unmarshal(body, req)
	}

	started := false
	if err != nil {
		err = connect.NewError(connect.CodeInvalidArgument, err)
	} else {
		err = run(r.Context(), req, func(res *Res) error {
			line, err := codec.Marshal(res)
			if err != nil {
				return err
			}

			if !started {
				w.Header().Set("Content-Type", "application/x-ndjson")
			}
			started = true
			_, err = w.Write(append(line, '\n'))
			return errors.Join(err, http.NewResponseController(w).Flush())
		})
	}

	// These writes fail if the caller has gone.
	if e, failed := errors.AsType[*connect.Error](err); failed && started {
		_ = json.NewEncoder(w).Encode(map[string]map[string]string{
			"error": {"code": e.Code().String(), "reason": e.Meta().Get(reasonHeader), "message": e.Message()},
		})
	} else if failed {
		_ = h.errors.Write(w, r, e)
	}
}
