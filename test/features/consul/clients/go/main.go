// Runs the life cycle of a service with Consul's Go client, and prints what it observes as JSON.
// The arguments are the ports of the API and the service, and the length of a quiet watch.
package main

import (
	"encoding/json"
	"log"
	"os"
	"strconv"
	"time"

	"github.com/hashicorp/consul/api"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	port, err := strconv.Atoi(os.Args[2])
	must(err)
	quietWait, err := time.ParseDuration(os.Args[3])
	must(err)
	client, err := api.NewClient(&api.Config{Address: "127.0.0.1:" + os.Args[1]})
	must(err)
	agent := client.Agent()

	// watch blocks until the service has the given number of passing instances.
	var index uint64
	watch := func(count int) []*api.ServiceEntry {
		for {
			entries, meta, err := client.Health().Service("web_1", "blue", true, &api.QueryOptions{WaitIndex: index})
			must(err)
			index = meta.LastIndex
			if len(entries) == count {
				return entries
			}
		}
	}

	must(agent.ServiceRegister(&api.AgentServiceRegistration{
		Name: "web_1",
		Port: port,
		Tags: []string{"blue"},
		Checks: api.AgentServiceChecks{
			{HTTP: "http://localhost:" + os.Args[2] + "/expect?method=POST", Method: "POST", Interval: "1s"},
			{TTL: "10m", DeregisterCriticalServiceAfter: "10m"},
		},
	}))
	must(agent.UpdateTTL("service:web_1:2", "", api.HealthPassing))
	found := watch(1)[0].Service
	_, meta, err := client.Health().Service("web_1", "", true, &api.QueryOptions{WaitIndex: index, WaitTime: quietWait})
	must(err)
	stayedQuiet := meta.LastIndex == index
	must(agent.EnableServiceMaintenance("web_1", "upgrade"))
	watch(0)
	must(agent.ServiceDeregister("web_1"))
	services, err := agent.Services()
	must(err)
	must(json.NewEncoder(os.Stdout).Encode(map[string]any{
		"port": found.Port, "stayedQuiet": stayedQuiet, "remaining": len(services),
	}))
}
