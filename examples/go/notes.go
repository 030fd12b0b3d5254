// Notes records which nodes went down, in a row that other clients also write to.
//
//	go run notes.go 127.0.0.1:7980 10.0.0.2:7980
//
// It needs Go 1.27 and no packages. If agents require an API token, it is read as `murmur` reads
// it: from the file named by MURMUR_TOKEN_FILE, or else from ~/.murmur/token.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const keyspace, key, lockName = "notes", "log", "notes"

// Event has the fields used here. Each kind of event has more.
type Event struct{ Event, Time, Node string }

// APIError is an error response from an agent.
type APIError struct {
	Status int
	Detail struct{ Code, Message, Next string } `json:"error"`
}

func (r *APIError) Error() string { return r.Detail.Message + " " + r.Detail.Next }

// idleTimeoutConn fails a read after 40 s of silence. A live agent sends something every 15 s, so
// silence means that its host is down.
type idleTimeoutConn struct{ net.Conn }

func (c idleTimeoutConn) Read(into []byte) (int, error) {
	c.SetReadDeadline(time.Now().Add(40 * time.Second))
	return c.Conn.Read(into)
}

var client = http.Client{Transport: &http.Transport{
	DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		connection, err := (&net.Dialer{Timeout: 5 * time.Second}).DialContext(ctx, network, address)
		return idleTimeoutConn{connection}, err
	},
}}

// readToken returns the API token, or an empty string if the user has none.
func readToken() string {
	path := os.Getenv("MURMUR_TOKEN_FILE")
	if path == "" {
		home, _ := os.UserHomeDir()
		path = filepath.Join(home, ".murmur", "token")
	}
	text, _ := os.ReadFile(path)
	return strings.TrimSpace(string(text))
}

// call sends a request to one agent. The caller must close the response body.
func call(agent, method, path, body string, headers ...string) (*http.Response, error) {
	request, err := http.NewRequest(method, "http://"+agent+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if token := readToken(); token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	for i := 0; i+1 < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	response, err := client.Do(request)
	if err != nil || response.StatusCode < 400 {
		return response, err
	}
	defer response.Body.Close()
	apiError := &APIError{Status: response.StatusCode}
	json.NewDecoder(response.Body).Decode(apiError)
	return nil, apiError
}

// follow passes new events to handle. If an agent fails, it switches to the next one, which may
// repeat some events.
func follow(agents []string, types string, handle func(agent string, event Event)) {
	last := map[string]string{}
	for i := 0; ; i++ {
		agent := agents[i%len(agents)]
		if err := listen(agent, types, last, handle); err != nil {
			fmt.Printf("%s is unavailable: %v\n", agent, err)
		}
		time.Sleep(200 * time.Millisecond)
	}
}

func listen(agent, types string, last map[string]string, handle func(string, Event)) error {
	headers := []string{}
	if id, ok := last[agent]; ok {
		headers = []string{"Last-Event-ID", id}
	}
	response, err := call(agent, "GET", "/v1/events?types="+types, "", headers...)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	fmt.Println("listening to", agent)
	lines := bufio.NewReader(response.Body)
	for {
		line, err := lines.ReadString('\n')
		if err != nil {
			return err
		}
		field, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
		switch field {
		case "id":
			last[agent] = value
		case "data":
			var event Event
			if err := json.Unmarshal([]byte(value), &event); err != nil {
				return err
			}
			handle(agent, event)
		}
	}
}

// withLock waits for a lock and holds it while work runs. It passes work the fencing token.
func withLock(agent, name string, work func(token int64) error) error {
	path := "/v1/locks/" + url.PathEscape(name)
	stream, err := call(agent, "POST", path+"?note=notes.go", "")
	if err != nil {
		return err
	}
	defer stream.Body.Close()
	lines := json.NewDecoder(stream.Body)
	var message struct {
		Event string
		Token int64
	}
	for message.Event != "granted" {
		if err := lines.Decode(&message); err != nil {
			return err
		}
	}
	err = work(message.Token)
	// Release explicitly: if the stream only closes, the lock stays held for two more seconds.
	if response, err := call(agent, "DELETE", fmt.Sprintf("%s?token=%d", path, message.Token), ""); err == nil {
		response.Body.Close()
	}
	return err
}

// appendNote adds a line to the row. The lock excludes other writers, and the row rejects stale
// tokens.
func appendNote(agent, text string) error {
	return withLock(agent, lockName, func(token int64) error {
		row := fmt.Sprintf("/v1/kv/%s/%s?fence=%s:%d", keyspace, key, lockName, token)
		response, err := call(agent, "GET", row, "")
		if err != nil {
			return err
		}
		defer response.Body.Close()
		var before struct{ Value string }
		if err := json.NewDecoder(response.Body).Decode(&before); err != nil {
			return err
		}
		// The line is already there if an earlier attempt succeeded but its response was lost.
		if strings.Contains(before.Value, text) {
			return nil
		}
		written, err := call(agent, "PUT", row, before.Value+text+"\n")
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, written.Body)
		written.Body.Close()
		return err
	})
}

func main() {
	agents := os.Args[1:]
	if len(agents) == 0 {
		agents = []string{"127.0.0.1:7980"}
	}
	follow(agents, "member.down", func(agent string, event Event) {
		if event.Event != "member.down" {
			return
		}
		text := fmt.Sprintf("%s %s went down, says Go", event.Time, event.Node)
		// Retry, because locks and rows can be briefly unavailable while a node is failing.
		for i := 0; ; i++ {
			err := appendNote(agent, text)
			if err == nil {
				break
			}
			fmt.Println("write failed, retrying:", err)
			agent = agents[i%len(agents)]
			time.Sleep(200 * time.Millisecond)
		}
		fmt.Println(text)
	})
}
