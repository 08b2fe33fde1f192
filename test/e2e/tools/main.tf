terraform {
  required_providers {
    # conda-forge's package has the provider kreuzwerker/docker under this name.
    docker = { source = "registry.terraform.io/hashicorp/docker" }
  }
}

variable "release" { type = string }

resource "docker_network" "back" {
  name       = "tofu_back"
  driver     = "overlay"
  attachable = true
  labels {
    label = "owner"
    value = "tofu"
  }
}

resource "docker_secret" "token" {
  name = "tofu_token"
  data = base64encode("secret")
}

resource "docker_config" "settings" {
  name = "tofu_settings"
  data = base64encode("settings")
}

resource "docker_image" "web" {
  name         = "swarmd/web:1"
  keep_locally = true
}

resource "docker_service" "web" {
  name = "tofu_web"

  # When the provider creates a service, it adds the digest and the platforms that the registry has for
  # the image. Its next plan would remove both, so the file names the digest and ignores the platforms.
  lifecycle { ignore_changes = [task_spec[0].placement[0].platforms] }

  task_spec {
    container_spec {
      image = docker_image.web.repo_digest
      env   = { APPVER = var.release }
      # It ignores SIGTERM, so the provider's wait for a container of another host could time out.
      command           = ["httpd", "-f", "-h", "/www"]
      stop_grace_period = "2s"
      secrets {
        secret_id   = docker_secret.token.id
        secret_name = docker_secret.token.name
        file_name   = "token"
      }
      configs {
        config_id   = docker_config.settings.id
        config_name = docker_config.settings.name
        file_name   = "/settings"
      }
      mounts {
        type   = "volume"
        source = "tofu_cache"
        target = "/cache"
      }
    }
    resources {
      limits { memory_bytes = 67108864 }
    }
    placement { constraints = ["node.role==worker"] }
    networks_advanced { id = docker_network.back.id }
  }

  mode {
    replicated { replicas = 2 }
  }
  update_config {
    order   = "start-first"
    monitor = "1s"
  }
  endpoint_spec {
    ports {
      target_port    = 80
      published_port = 8081
    }
  }
  converge_config {
    delay   = "1s"
    timeout = "3m"
  }
}
