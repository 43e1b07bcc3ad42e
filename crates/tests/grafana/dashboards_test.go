// Reads every dashboard with Grafana's own types. This proves only the format: Grafana draws nothing here.
package grafana

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/grafana/grafana-foundation-sdk/go/cog/plugins"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
	"github.com/grafana/grafana-foundation-sdk/go/prometheus"
)

const repository = "../../../"

// The types call fields "required" for which Grafana has a default. And only those of the next
// version of the format, `dashboardv2`, have the filters of an ad hoc variable.
var harmless = regexp.MustCompile(`^$|required field is missing|VariableModel: unexpected field 'filters'`)

// Reports unknown fields and wrong types.
func report(t *testing.T, err error) {
	t.Helper()
	if err == nil {
		return
	}
	for _, line := range strings.Split(err.Error(), "\n") {
		if !harmless.MatchString(line) {
			t.Error(line)
		}
	}
}

func check(t *testing.T, text []byte) {
	var board dashboard.Dashboard
	report(t, board.UnmarshalJSONStrict(text))

	// Panels use the default data source, so the dashboard's type does not know the type of their queries.
	var queries struct {
		Panels []struct{ Targets []json.RawMessage }
	}
	report(t, json.Unmarshal(text, &queries))
	if len(queries.Panels) == 0 {
		t.Error("it has no panels")
	}
	for _, panel := range queries.Panels {
		for _, target := range panel.Targets {
			var query prometheus.Dataquery
			report(t, query.UnmarshalJSONStrict(target))
		}
	}
}

func TestDashboardsHaveGrafanasFormat(t *testing.T) {
	plugins.RegisterDefaultPlugins()
	exported := t.TempDir()
	export := exec.Command("target/debug/ennead", "--spec=examples/crm.toml", "console", "--export-dashboards", exported)
	export.Dir = repository
	if said, err := export.CombinedOutput(); err != nil {
		t.Fatalf("cannot export the dashboards: %v: %s", err, said)
	}

	for _, pattern := range []string{
		repository + "crates/ennead-components/src/*/dashboard.json",
		repository + "apps/*/*/dashboard.json",
		exported + "/*.json",
	} {
		paths, _ := filepath.Glob(pattern)
		if len(paths) == 0 {
			t.Errorf("no file matches %s", pattern)
		}
		for _, path := range paths {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			t.Run(strings.TrimPrefix(path, repository), func(t *testing.T) { check(t, text) })
		}
	}
}
