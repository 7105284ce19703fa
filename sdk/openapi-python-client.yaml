# For `openapi-python-client generate --url http://127.0.0.1:18180/v1/openapi.json
# --config sdk/openapi-python-client.yaml`
content_type_overrides:
  application/x-ndjson: application/octet-stream
  application/vnd.apache.parquet: application/octet-stream
