feed,agency=city body="{\"entity\": [{\"id\": \"a\", \"alert\": {\"effect\": \"DETOUR\"}}, {\"id\": \"b\", \"alert\": {\"effect\": \"NO_SERVICE\"}}]}" 1800000000
feed,agency=city body="{\"entity\": [{\"id\": \"b\", \"alert\": {\"effect\": \"REDUCED_SERVICE\"}}]}" 1800000030
