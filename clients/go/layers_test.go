package holdfast

import (
	"go/ast"
	goparser "go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// layers lists the files of each layer. A file may use its own layer and the later ones.
var layers = []struct{ name, files string }{
	{"recipes", `work multi session_recipes membership election supervisor observe watch watch_event view view_change
		inspect worker schedule schedule_registry drain partitions heartbeat`},
	{"leases", "acquire grant lock metadata watchdog session taken result running_work stub listener lock_events"},
	{"calls", "transport request call attempt hedge router throttle stall stream stream_reader subscription monitor hints reachability"},
	{"connections", "pool dialer connector conn diagnosis lag"},
	{"settings", "config timeouts headers keyfunc tls pem files errors client_event phase clock clock_linux clock_other"},
}

// entryPoint has the client and the options of its methods. It assembles the layers, and
// recipes and leases share their state through it.
const entryPoint = "doc client close panic options worker_options"

func layerOf(file string) (index int, isEntryPoint bool) {
	name := strings.TrimSuffix(file, ".go")
	index = slices.IndexFunc(layers, func(layer struct{ name, files string }) bool {
		return slices.Contains(strings.Fields(layer.files), name)
	})
	return index, slices.Contains(strings.Fields(entryPoint), name)
}

func TestEachLayerUsesOnlyLaterOnes(t *testing.T) {
	names, err := filepath.Glob("*.go")
	wantErr(t, err, nil)
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		if layer, isEntryPoint := layerOf(name); layer < 0 && !isEntryPoint {
			t.Fatalf("%s belongs to no layer", name)
		}
		file, err := goparser.ParseFile(positions, name, nil, goparser.SkipObjectResolution)
		wantErr(t, err, nil)
		files = append(files, file)
	}
	// The imports stay unresolved, which causes errors, but the package's own names are found.
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
	_, _ = (&types.Config{Error: func(error) {}}).Check("holdfast", positions, files, info)
	wantEqual(t, "finds uses", len(info.Uses) > 1000, true)

	const leases = 1
	for use, object := range info.Uses {
		if !object.Pos().IsValid() {
			continue
		}
		user, definition := positions.Position(use.Pos()), positions.Position(object.Pos())
		from, isFromEntryPoint := layerOf(user.Filename)
		to, isToEntryPoint := layerOf(definition.Filename)
		if isAllowed := isFromEntryPoint || to >= from || isToEntryPoint && from <= leases; !isAllowed {
			t.Errorf("%v, in the layer %s, uses %s of %s", user, layers[from].name, use.Name, definition.Filename)
		}
	}
}
