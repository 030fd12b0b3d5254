// Usage: driver URL COMMAND [ARGUMENT...]
//
// Calls an agent through the generated client, and prints what that decoded as JSON.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"net/http"
	"os"
	"reflect"
	"strconv"
	"strings"

	murmur "example.com/murmur/client"
)

type object = map[string]any

var (
	ctx = context.Background()
	api *murmur.DefaultAPIService
)

func main() {
	configuration := murmur.NewConfiguration()
	configuration.Servers = murmur.ServerConfigurations{{URL: os.Args[1]}}
	api = murmur.NewAPIClient(configuration).DefaultAPI
	commands := map[string]func([]string) any{
		"create": create, "pending": pending, "lock": lock, "rows": rows, "error": explainError, "reports": reports,
	}
	check(json.NewEncoder(os.Stdout).Encode(commands[os.Args[2]](os.Args[3:])))
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](result T, _ *http.Response, err error) T {
	check(err)
	return result
}

func create(args []string) any {
	replication := map[string]murmur.CreateChangeReplicationValue{"dc1": {Float64: murmur.PtrFloat64(1)}}
	change := murmur.NewCreateChange("create", args[0], replication)
	change.SetDry(args[1] == "dry")
	result := must(api.Change(ctx).Change(murmur.CreateChangeAsChange(change)).Execute())
	if result.Preview != nil {
		return object{"verdict": result.Preview.Verdict}
	}
	return object{"ids": result.Accepted.Ids}
}

func pending([]string) any {
	stamps := object{}
	for _, intent := range must(api.Moves(ctx).Execute()).Intents {
		stamps[intent.Id] = intent.Stamp
	}
	return stamps
}

func lock(args []string) any {
	name, session := args[0], args[1]
	granted := must(api.Lock(ctx, name).Session(session).Execute())
	listed := must(api.Locks(ctx).Prefix(name).Execute())
	explained := must(api.ExplainLock(ctx, name).Execute())
	_, err := api.Unlock(ctx, name).Token(strconv.FormatInt(granted.Token, 10)).Execute()
	check(err)
	return []int64{granted.Token, listed.Locks[0].Token, explained.Token}
}

func rows(args []string) any {
	keyspace, key, value := args[0], args[1], args[2]
	must(api.Put(ctx, keyspace, key).Timeout("30000").Body(value).Execute())
	return must(api.Get(ctx, keyspace, key).Timeout("30000").Execute()).Value
}

func explainError(args []string) any {
	_, _, err := api.Explain(ctx, args[0]).Execute()
	var failure *murmur.GenericOpenAPIError
	if !errors.As(err, &failure) {
		log.Panicf("expected an error response, got %v", err)
	}
	return failure.Model().(murmur.Error).Error.Code
}

// reports calls operations without parameters, and returns the errors by operation.
func reports(operations []string) any {
	failures := object{}
	for _, operation := range operations {
		method := reflect.ValueOf(api).MethodByName(strings.ToUpper(operation[:1]) + operation[1:])
		request := method.Call([]reflect.Value{reflect.ValueOf(ctx)})[0]
		if err, failed := request.MethodByName("Execute").Call(nil)[2].Interface().(error); failed {
			failures[operation] = err.Error()
		}
	}
	return failures
}
