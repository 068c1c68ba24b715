//go:build integration && linux

package helm

import (
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

// object has the fields of Kubernetes objects that the tests interpret.
type object struct {
	Kind     string
	Metadata metadata
	Data     map[string]string
	Spec     struct {
		podSpec
		Replicas                                    int
		ServiceName, ClusterIP, PodManagementPolicy string
		PublishNotReadyAddresses                    bool
		Selector                                    map[string]any
		Ports                                       []struct{ Port int }
		Template                                    podTemplate
		VolumeClaimTemplates                        []object
		PodMetricsEndpoints                         []struct{ Port string }
		Groups                                      []struct{ Rules []any }
	}
}

type metadata struct {
	Name                string
	Labels, Annotations map[string]string
}

type podTemplate struct {
	Metadata metadata
	Spec     podSpec
}

type podSpec struct {
	InitContainers, Containers []container
	Volumes                    []volume
	SecurityContext, Affinity  map[string]any
}

type container struct {
	Name, Image  string
	Args         []string
	Env          []envVar
	EnvFrom      []struct{ ConfigMapRef struct{ Name string } }
	VolumeMounts []struct{ Name, MountPath string }
	Ports        []struct {
		Name          string
		ContainerPort int
	}
	StartupProbe, ReadinessProbe, LivenessProbe *probe
	SecurityContext                             map[string]any
	Resources                                   struct{ Limits map[string]string }
}

type probe struct{ HTTPGet struct{ Path, Port string } }

type envVar struct {
	Name, Value string
	ValueFrom   struct {
		FieldRef                      *struct{ FieldPath string }
		ResourceFieldRef              *struct{ Resource string }
		ConfigMapKeyRef, SecretKeyRef *struct{ Name, Key string }
	}
}

type volume struct {
	Name                  string
	Secret, ConfigMap     *volumeSource
	Projected             struct{ Sources []volume }
	PersistentVolumeClaim *struct{ ClaimName string }
}

type volumeSource struct {
	Name, SecretName string
	Items            []struct{ Key, Path string }
}

// parse decodes a manifest. It goes through JSON, whose decoder ignores the case of field names.
func parse(t *testing.T, manifest string) (objects []*object) {
	t.Helper()
	for decoder := yaml.NewDecoder(strings.NewReader(manifest)); ; {
		var document any
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return objects
		}
		check(t, err)
		data, err := json.Marshal(document)
		check(t, err)
		o := new(object)
		check(t, json.Unmarshal(data, o))
		if o.Kind == "Pod" {
			o.Spec.Template = podTemplate{o.Metadata, o.Spec.podSpec}
		}
		if o.Kind != "" {
			objects = append(objects, o)
		}
	}
}
