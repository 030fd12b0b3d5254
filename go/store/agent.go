package store

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"
)

const (
	agentTimeout = 10 * time.Second
	// An agent sends a keepalive on its event streams every 15 s.
	streamIdleTimeout = 40 * time.Second
)

// AgentError is an error response of the agent, such as "store.changed", or the store's own rejection of
// the agent, "store.foreign" or "store.ahead".
type AgentError struct {
	Code    string
	Message string
	// Next is advice for the operator.
	Next string
}

func (e *AgentError) Error() string {
	return strings.TrimSpace(fmt.Sprintf("%s: %s %s", e.Code, e.Message, e.Next))
}

func hasCode(err error, codes ...string) bool {
	agentError, ok := errors.AsType[*AgentError](err)
	return ok && slices.Contains(codes, agentError.Code)
}

// agentClient talks to the HTTP API of this node's agent.
type agentClient struct {
	url    string
	token  string
	client *http.Client
}

// call sends body as JSON, and decodes the response into result. Either may be nil.
func (a agentClient) call(ctx context.Context, method, path string, body, result any) error {
	ctx, cancel := context.WithTimeout(ctx, agentTimeout)
	defer cancel()
	response, err := a.open(ctx, method, path, body)
	if err != nil {
		return err
	}
	defer response.Close()
	text, err := io.ReadAll(response)
	if err != nil || result == nil {
		return err
	}
	return json.Unmarshal(text, result)
}

// follow handles the server-sent events of one connection, and returns why it ended.
func (a agentClient) follow(ctx context.Context, path string, handle func(kind string, data []byte) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	idle := time.AfterFunc(streamIdleTimeout, cancel)
	defer idle.Stop()
	response, err := a.open(ctx, http.MethodGet, path, nil)
	if err != nil {
		return err
	}
	defer response.Close()
	reader, kind := bufio.NewReader(response), ""
	for {
		line, err := reader.ReadString('\n')
		if err != nil {
			return fmt.Errorf("GET %s: %w", path, err)
		}
		idle.Reset(streamIdleTimeout)
		switch field, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": "); field {
		case "event":
			kind = value
		case "data":
			if err := handle(kind, []byte(value)); err != nil {
				return err
			}
		}
	}
}

func (a agentClient) open(ctx context.Context, method, path string, body any) (io.ReadCloser, error) {
	var payload bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&payload).Encode(body); err != nil {
			return nil, err
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, a.url+path, &payload)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	if a.token != "" {
		request.Header.Set("Authorization", "Bearer "+a.token)
	}
	response, err := a.client.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode < 300 {
		return response.Body, nil
	}
	defer response.Body.Close()
	var failure struct{ Error *AgentError }
	if json.NewDecoder(response.Body).Decode(&failure) != nil || failure.Error == nil {
		return nil, fmt.Errorf("%s %s: %s", method, path, response.Status)
	}
	return nil, failure.Error
}
